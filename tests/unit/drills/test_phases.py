"""How long the parts of a drill last, by samples that come at set times: those of a quick probe, and of a slow one."""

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
    """Gives each sample when it has ended: (probe, intended, end, ok), in seconds from now."""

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
    return Phases(probing=probing, beats=beats, windows=windows, tell=lambda *what, **more: None)


@pytest.mark.parametrize(("spoken", "least"), [(True, 0.9), (False, 0.3)])
def test_a_part_lasts_until_each_probe_has_spoken_of_it(spoken: bool, least: float) -> None:
    timed = Timed(("create", -0.1, 0.2, True), ("create", 0.1, 0.9, False))
    found = phases(timed)
    found.last("baseline", 0.3, timed.t0, spoken)
    assert time.monotonic() - timed.t0 >= least
    assert ("create" in {sample.probe for sample in found.seen if sample.intended >= timed.t0}) or not spoken


def test_who_never_speaks_is_not_waited_for_for_ever() -> None:
    timed = Timed()
    phases(timed).last("baseline", 0.3, timed.t0)
    assert time.monotonic() - timed.t0 >= 1.8


def test_it_is_steady_when_the_last_word_of_each_is_good() -> None:
    timed = Timed(("create", 0.1, 0.2, False), ("create", 0.6, 1.4, True), ("create", 0.4, 1.1, True))
    assert phases(timed).steady(timed.t0, 0.1)
    assert time.monotonic() - timed.t0 >= 1.1, "long after its last bad one"


def test_it_is_not_steady_while_the_last_word_of_one_is_bad() -> None:
    timed = Timed(("create", 0.1, 0.2, True), ("create", 0.3, 0.4, False))
    found = phases(timed)
    assert found.patience(0.1) == pytest.approx(1.6), "one may begin when all is back, and end"
    assert not found.steady(timed.t0, 0.1)
    assert time.monotonic() - timed.t0 >= 1.6


def test_no_fault_is_held_for_longer_than_its_host_does() -> None:
    """A cloud whose guests take minutes to start, or that gives agents up late."""
    found = phases(Timed(), (Beat(probe="create", interval_s=80, deadline_s=90),))
    assert found.patience(200) < HEALED_AFTER_S


def test_where_nothing_fails_over_each_is_heard_once() -> None:
    timed = Timed(("create", 0.2, 0.7, False))
    assert phases(timed).steady(timed.t0, 0)
    assert time.monotonic() - timed.t0 >= 0.7


def test_a_baseline_begins_anew_after_a_bad_request() -> None:
    timed = Timed(("create", 0.1, 0.2, False), ("create", 0.3, 0.4, True), ("create", 0.6, 0.7, True))
    # There is time for that, also on a machine that stands still for a moment.
    found = phases(timed, windows=replace(WINDOWS, clean=30))
    since = found.baseline(clean=True)
    assert since == pytest.approx(timed.t0 + 0.3)
    assert found.bad(since) == []
    assert time.monotonic() - since >= WINDOWS.baseline


@pytest.mark.parametrize("ok", [True, False])
def test_a_fault_waits_for_a_request_that_is_overdue(ok: bool) -> None:
    """One that failed a moment before the fault was charged to it. Here later ones have overtaken it."""
    prompt = (("create", n / 2, n / 2 + 0.1, True) for n in range(-3, 8) if n != -2)
    timed = Timed(("create", -1, 1, ok), *prompt)
    since = phases(timed, windows=replace(WINDOWS, clean=30)).baseline(clean=True)
    assert time.monotonic() - timed.t0 >= 1
    assert since == pytest.approx(timed.t0 + (0 if ok else 1.1), abs=0.01)


def test_a_baseline_that_never_is_clean_ends_in_time() -> None:
    timed = Timed(*(("create", n / 5, n / 5 + 0.1, False) for n in range(20)))
    found = phases(timed)
    since = found.baseline(clean=True)
    assert found.bad(since)
    assert since - timed.t0 < WINDOWS.clean + 0.2, "a moment after the last bad one of that time"


def test_a_fault_waits_for_a_request_of_who_is_asked_seldom() -> None:
    """Every 12 s, of which most have passed when the baseline could be over."""
    timed = Timed(("create", -11.6, -11.4, True))
    timed.t0 -= 11.7
    now = time.monotonic()
    phases(timed, (BEATS[0], Beat(probe="create", interval_s=12, deadline_s=1))).baseline(clean=True)
    assert 0.35 <= time.monotonic() - now < 10, "it is made from 0.4 to 0.6, and the one after it 12 s later"


def test_a_baseline_need_not_be_clean_where_nothing_is_injured() -> None:
    timed = Timed(("create", 0.1, 0.2, False))
    assert phases(timed).baseline(clean=False) == timed.t0


def test_who_was_served_before_must_be_served_again() -> None:
    """A guest may need a while longer than all services, and may never come back though they are well."""
    for back, left in ((True, []), (False, ["create"])):
        timed = Timed(
            ("create", 0, 0.1, True),
            ("create", 0.3, 0.4, False),
            ("create", 0.8, 0.9, back),
            ("other", 0.1, 0.2, False),
        )
        time.sleep(0.5)
        assert phases(timed).unserved(timed.t0 + 0.2, 1.5) == left
        assert time.monotonic() - timed.t0 >= 0.9
