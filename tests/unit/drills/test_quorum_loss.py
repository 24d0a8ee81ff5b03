"""With too few replicas up, writes must pause and then resume."""

from __future__ import annotations

from dataclasses import replace

from fournines.clients.prober.samples import Sample
from fournines.drills.quorum_loss import standstill
from fournines.drills.report import Marks

MARKS = Marks(inject=10.0, injected=11.0, heal=40.0, end=60.0)


def stopped(resumed: float = 48.0) -> list[Sample]:
    """One round per second. Those from 10 s on wait until `resumed`."""
    found: list[Sample] = []
    for seq in range(60):
        answered = resumed if 10 <= seq < resumed else seq + 0.02
        ok = answered - seq <= 2
        end = answered if ok else seq + 2.0
        late = None if ok or answered > 60 else answered
        found.append(
            Sample(
                probe="block-write",
                seq=seq,
                intended=float(seq),
                start=float(seq),
                end=end,
                ok=ok,
                error=None if ok else "deadline",
                late=late,
            )
        )
    return found


def test_writes_that_pause_and_resume_are_ok() -> None:
    verdict = standstill(stopped(), MARKS)
    assert verdict.verdict == "ok", verdict.detail
    assert "29 s" in verdict.detail
    assert "8.0 s" in verdict.detail


def test_a_write_acknowledged_during_the_fault_fails() -> None:
    samples = stopped()
    for wrong in (
        replace(samples[20], ok=True, end=20.1, error=None, late=None),
        replace(samples[20], end=22.0, late=25.0),
    ):
        verdict = standstill([*samples[:20], wrong, *samples[21:]], MARKS)
        assert (verdict.verdict, "too few replicas" in verdict.detail) == ("fail", True)


def test_writes_that_never_resume_fail() -> None:
    assert standstill(stopped(resumed=1000.0), MARKS).verdict == "fail"


def test_no_writes_give_unknown() -> None:
    assert standstill([], MARKS).verdict == "unknown"
