"""Estimates the offset of a host's clock from the local one. Pure.

A request leaves at `sent`, the host reads its clock (`remote`), and the reply arrives at `received`. So

    remote - received  <=  offset  <=  remote - sent

and several readings narrow the offset to the intersection of their intervals. If the intersection contains 0, the
offset is taken to be 0: the hosts of a lab share one kernel, and so one clock.
"""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import dataclass


@dataclass(frozen=True, slots=True)
class Reading:
    """One round trip, in seconds. `remote` is on the host's clock, the others are on the local one."""

    sent: float
    remote: float
    received: float


@dataclass(frozen=True, slots=True)
class Offset:
    """The seconds to subtract from the host's times to get local ones, and the maximum error."""

    seconds: float
    uncertain_s: float

    @classmethod
    def of(cls, readings: Sequence[Reading]) -> Offset:
        """Needs at least one reading."""
        least = max(one.remote - one.received for one in readings)
        most = min(one.remote - one.sent for one in readings)
        # With clock drift the intervals may not intersect. The gap between them is then the uncertainty.
        least, most = min(least, most), max(least, most)
        middle = 0.0 if least <= 0.0 <= most else (least + most) / 2
        return cls(middle, max(most - middle, middle - least))

    def against(self, later: Offset) -> float:
        """Maximum error of a time that was converted with this offset, and taken before `later` was measured."""
        return max(self.uncertain_s, abs(later.seconds - self.seconds) + later.uncertain_s)
