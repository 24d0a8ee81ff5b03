"""Incremental outage tracking matches the analysis of a whole recording, for any order of completion."""

from __future__ import annotations

from dataclasses import replace

import pytest
from hypothesis import given
from hypothesis import strategies as st

from fournines.clients.prober.samples import DEADLINE, Sample
from fournines.drills.outages import outages
from fournines.ops.watch import probe_state
from fournines.ops.watch.outcome import Outcome, outcome
from fournines.ops.watch.probe_state import ProbeState

DEADLINE_S = 4.0


def sample(seq: int, error: str | None = None, took: float = 0.1) -> Sample:
    """Request `seq`, scheduled at that second."""
    return Sample(
        probe="token", seq=seq, intended=seq, start=seq, end=seq + took, ok=error is None, error=error, detail=None
    )


@pytest.mark.parametrize(
    ("changed", "expected"),
    [
        ({}, "ok"),
        ({"start": 13.9, "end": 13.95}, "ok"),
        ({"error": "refused"}, "error"),
        ({"error": "refused", "start": 60.0, "end": 60.1}, "error"),
        ({"error": DEADLINE, "end": 14.0}, "slow"),
        ({"error": DEADLINE, "start": 11.9, "end": 14.0}, "slow"),
        ({"error": DEADLINE, "start": 12.1, "end": 14.0}, "unknown"),
        ({"error": DEADLINE, "end": 15.9}, "slow"),
        ({"error": DEADLINE, "end": 16.1}, "unknown"),
    ],
)
def test_outcomes(changed: dict[str, object], expected: Outcome) -> None:
    """Scheduled at 10, with the deadline at 14."""
    known: dict[str, object] = {"ok": "error" not in changed}
    assert outcome(replace(sample(10), **(known | changed)), DEADLINE_S) == expected


@st.composite
def recordings(draw: st.DrawFn) -> list[Sample]:
    """Samples in the order of completion: good and refused ones at once, slow ones at their deadline."""
    errors = draw(st.lists(st.sampled_from([None, None, "refused", DEADLINE]), min_size=1, max_size=40))
    made = [sample(seq, error, DEADLINE_S if error == DEADLINE else 0.1) for seq, error in enumerate(errors)]
    return sorted(made, key=lambda each: each.end)


@given(recordings())
def test_the_outages_are_those_of_the_recording(recording: list[Sample]) -> None:
    state = ProbeState(0)
    for each in recording:
        state.add(each, outcome(each, DEADLINE_S))
    found = outages(recording)
    now = recording[-1].end + 1
    assert state.begun == len(found)
    if found and found[-1].next_good is None:
        begins = found[-1].first_bad if found[-1].last_good is None else found[-1].last_good
        assert state.outage_s(now) == now - begins
    else:
        assert state.outage_s(now) == 0
    good = [each.end for each in recording if each.ok]
    assert state.age_s(now) == now - max(good, default=0)


@given(recordings(), st.integers(0, 40))
def test_an_unknown_outcome_neither_starts_nor_ends_an_outage(recording: list[Sample], unknown: int) -> None:
    """The result is the same as without that request."""
    state = ProbeState(0)
    for each in recording:
        state.add(each, "unknown" if each.seq == unknown else outcome(each, DEADLINE_S))
    assert state.begun == len(outages(each for each in recording if each.seq != unknown))


def test_a_skipped_request_is_not_awaited_forever(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(probe_state, "MAX_BUFFERED", 5)
    state = ProbeState(0)
    state.add(sample(0), "ok")
    for seq in range(2, 7):
        state.add(sample(seq, "refused"), "error")
    assert state.begun == 0, "request 1 may still be open"
    state.add(sample(7, "refused"), "error")
    assert (state.begun, state.outage_s(10)) == (1, 10)
    state.add(sample(1), "ok")
    state.add(sample(8), "ok")
    assert (state.begun, state.outage_s(10)) == (1, 0)
