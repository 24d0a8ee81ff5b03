"""Estimating the offset of a host's clock."""

from __future__ import annotations

from hypothesis import given
from hypothesis import strategies as st

from fournines.drills.clock import Offset, Reading

DELAYS = st.lists(st.tuples(st.floats(0, 0.5), st.floats(0, 0.5)), min_size=1, max_size=9)


def readings(ahead: float, delays: list[tuple[float, float]]) -> list[Reading]:
    """Readings of a clock that is `ahead`, with the given (request, reply) delays."""
    return [Reading(n, n + there + ahead, n + there + back) for n, (there, back) in enumerate(delays)]


@given(st.floats(-1e6, 1e6), DELAYS)
def test_the_true_offset_is_within_the_uncertainty(ahead: float, delays: list[tuple[float, float]]) -> None:
    found = Offset.of(readings(ahead, delays))
    assert abs(found.seconds - ahead) <= found.uncertain_s + 1e-9
    assert found.uncertain_s <= max(1e-9, min(there + back for there, back in delays)) + 1e-9


@given(DELAYS)
def test_a_shared_clock_has_zero_offset(delays: list[tuple[float, float]]) -> None:
    assert abs(Offset.of(readings(0, delays)).seconds) < 1e-9


def test_drift_increases_the_uncertainty() -> None:
    first, later = Offset.of(readings(5, [(0.001, 0.001)])), Offset.of(readings(5.2, [(0.001, 0.001)]))
    assert 0.2 <= first.against(later) < 0.21
    assert first.against(first) == first.uncertain_s
