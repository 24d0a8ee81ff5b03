"""The probes' schedules under `--focus`."""

import pytest

from fournines.clients.prober.run import Beat
from fournines.clients.probes import catalogue
from fournines.drills.focus import beat_of


@pytest.mark.parametrize(
    ("probe", "focus", "budget", "schedule"),
    [
        ("compute-read", "nova", 15, (0.25, 5)),
        ("compute-write", "nova", 1, (0.5, 1)),
        ("compute-read", "compute-read", 0, (0.25, 5)),
        ("compute-write", "compute-read", 1, (8, 5)),
        ("block-write", "nova", 1, (0.5, 2)),
        ("block-write", "ceph-osd", 1.5, (0.5, 1.5)),
        ("guest-http", "neutron-l3", None, (0.5, 2)),
        ("create-to-answer", "nova", 5, (80, 90)),
    ],
)
def test_interval_and_deadline(probe, focus, budget, schedule):
    beat = beat_of(catalogue()[probe], 1, focus, budget)
    assert (beat.interval_s, beat.deadline_s) == schedule


def test_without_a_focus_nothing_changes():
    for probe in catalogue().values():
        assert beat_of(probe, 0.15, None, 1) == Beat.of(probe, 0.15)


@pytest.mark.parametrize("words", [("drill", "null"), ("prove", "-n", "1")])
def test_an_unknown_focus_is_refused_before_any_host_is_contacted(nines, words):
    result = nines(*words, "--focus", "galera")
    assert (result.code, result.codes) == (7, ["DRILL-FOCUS-UNKNOWN"])
    assert "keystone" in result.err
