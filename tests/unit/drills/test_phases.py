"""Phase durations, with scripted samples from one fast and one slow probe."""

from __future__ import annotations

import time
from collections import defaultdict
from collections.abc import Sequence
from dataclasses import replace
from itertools import count
from typing import Any

import pytest

from fournines.clients.prober.run import Beat
from fournines.clients.prober.samples import Sample
from fournines.drills.faults import HEALED_AFTER_S
from fournines.drills.phases import Phases
from fournines.drills.windows import Windows

BEATS = (Beat(probe="token", interval_s=0.1, deadline_s=0.2), Beat(probe="create", interval_s=0.5, deadline_s=1))
WINDOWS = Windows(baseline=0.3, clean=1, steady=0.3, blocked=0.3, served=0.5, failback=0.3)


class Timed:
    """Delivers each sample at its end time. Samples are (probe, intended, end, ok), in seconds from now."""

    def __init__(self, *samples: tuple[str, float, float, bool]) -> None:
        self.t0 = time.monotonic()
        quick = [("token", n / 10, n / 10 + 0.01, True) for n in range(40)]
        seq: defaultdict[str, count[int]] = defaultdict(count)
        self._left = [
            Sample(probe=name, seq=next(seq[name]), intended=self.t0 + at, start=self.t0 + at, end=self.t0 + end, ok=ok)
            for name, at, end, ok in sorted((*quick, *samples))
        ]

    def new_samples(self) -> list[Sample]:
        ended = [sample for sample in self._left if sample.end <= time.monotonic()]
        self._left = [sample for sample in self._left if sample not in ended]
        return ended


def phases(timed: Timed, beats: Sequence[Beat] = BEATS, windows: Windows = WINDOWS) -> Phases:
    probing: Any = timed
    return Phases(probing=probing, beats=beats, windows=windows, emit=lambda *what, **more: None)


@pytest.mark.parametrize(("all_probes", "least"), [(True, 0.9), (False, 0.3)])
def test_a_phase_waits_for_a_sample_of_each_probe(all_probes: bool, least: float) -> None:
    timed = Timed(("create", -0.1, 0.2, True), ("create", 0.1, 0.9, False))
    found = phases(timed)
    found.wait("baseline", 0.3, timed.t0, all_probes)
    assert time.monotonic() - timed.t0 >= least
    assert ("create" in {sample.probe for sample in found.seen if sample.intended >= timed.t0}) or not all_probes


def test_the_wait_for_a_silent_probe_is_bounded() -> None:
    timed = Timed()
    phases(timed).wait("baseline", 0.3, timed.t0)
    assert time.monotonic() - timed.t0 >= 1.8


def test_steady_when_every_latest_request_is_good() -> None:
    timed = Timed(("create", 0.1, 0.2, False), ("create", 0.6, 1.4, True), ("create", 0.4, 1.1, True))
    assert phases(timed).steady(timed.t0, 0.1)
    assert time.monotonic() - timed.t0 >= 1.1, "long after its last bad one"


def test_not_steady_while_a_latest_request_is_bad() -> None:
    timed = Timed(("create", 0.1, 0.2, True), ("create", 0.3, 0.4, False))
    found = phases(timed)
    assert found.steady_timeout(0.1) == pytest.approx(1.6), "the failover plus one full request"
    assert not found.steady(timed.t0, 0.1)
    assert time.monotonic() - timed.t0 >= 1.6


def test_the_steady_timeout_is_shorter_than_the_heal_timer() -> None:
    """Covers a cloud whose guests take minutes to start, or that declares agents down late."""
    found = phases(Timed(), (Beat(probe="create", interval_s=80, deadline_s=90),))
    assert found.steady_timeout(200) < HEALED_AFTER_S


def test_without_a_failover_one_sample_of_each_probe_is_enough() -> None:
    timed = Timed(("create", 0.2, 0.7, False))
    assert phases(timed).steady(timed.t0, 0)
    assert time.monotonic() - timed.t0 >= 0.7


def test_the_baseline_restarts_after_a_bad_request() -> None:
    timed = Timed(("create", 0.1, 0.2, False), ("create", 0.3, 0.4, True), ("create", 0.6, 0.7, True))
    # A long timeout, in case this machine stalls.
    found = phases(timed, windows=replace(WINDOWS, clean=30))
    since = found.baseline(clean=True)
    assert since == pytest.approx(timed.t0 + 0.3)
    assert found.bad(since) == []
    assert time.monotonic() - since >= WINDOWS.baseline


@pytest.mark.parametrize("ok", [True, False])
def test_the_fault_waits_for_an_overdue_request(ok: bool) -> None:
    """Otherwise its failure would be charged to the fault. Here later requests complete before it."""
    prompt = (("create", n / 2, n / 2 + 0.1, True) for n in range(-3, 8) if n != -2)
    timed = Timed(("create", -1, 1, ok), *prompt)
    since = phases(timed, windows=replace(WINDOWS, clean=30)).baseline(clean=True)
    assert time.monotonic() - timed.t0 >= 1
    assert since == pytest.approx(timed.t0 + (0 if ok else 1.1), abs=0.01)


def test_a_baseline_that_is_never_clean_times_out() -> None:
    timed = Timed(*(("create", n / 5, n / 5 + 0.1, False) for n in range(20)))
    found = phases(timed)
    since = found.baseline(clean=True)
    assert found.bad(since)
    assert since - timed.t0 < WINDOWS.clean + 0.2, "just after the last bad request before the timeout"


def test_the_fault_waits_for_a_request_of_an_infrequent_probe() -> None:
    """The interval is 12 s, and most of it has passed when the baseline could end."""
    timed = Timed(("create", -11.6, -11.4, True))
    timed.t0 -= 11.7
    now = time.monotonic()
    phases(timed, (BEATS[0], Beat(probe="create", interval_s=12, deadline_s=1))).baseline(clean=True)
    assert 0.35 <= time.monotonic() - now < 10, "the request runs from 0.4 to 0.6, and the next 12 s later"


def test_a_harmless_fault_needs_no_clean_baseline() -> None:
    timed = Timed(("create", 0.1, 0.2, False))
    assert phases(timed).baseline(clean=False) == timed.t0


def test_a_probe_that_succeeded_before_must_succeed_again() -> None:
    """A guest may recover later than the services, or never, even though they are healthy."""
    for back, left in ((True, []), (False, ["create"])):
        timed = Timed(
            ("create", 0, 0.1, True),
            ("create", 0.3, 0.4, False),
            ("create", 0.8, 0.9, back),
            ("other", 0.1, 0.2, False),
        )
        time.sleep(0.5)
        assert phases(timed).still_failing(timed.t0 + 0.2, 1.5) == left
        assert time.monotonic() - timed.t0 >= 0.9
