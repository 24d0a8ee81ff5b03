"""The error budget of a calendar month or year, in UTC. Pure."""

from __future__ import annotations

import calendar
import time
from dataclasses import dataclass

from fournines.ops.watch.history.timeline import Totals


@dataclass(frozen=True, slots=True)
class Period:
    name: str
    start: int
    end: int

    @classmethod
    def month(cls, now: float) -> Period:
        year, month = time.gmtime(now)[:2]
        end = _first(year + month // 12, month % 12 + 1)
        return cls(f"{calendar.month_name[month]} {year}", _first(year, month), end)

    @classmethod
    def year(cls, now: float) -> Period:
        year = time.gmtime(now).tm_year
        return cls(str(year), _first(year, 1), _first(year + 1, 1))

    def allowed_s(self, slo: float) -> float:
        """The downtime that the SLO allows in the whole period."""
        return round((1 - slo) * (self.end - self.start), 6)


@dataclass(frozen=True, slots=True)
class Budget:
    """One probe in one period."""

    allowed_s: float
    elapsed_s: int
    totals: Totals

    @property
    def unobserved_s(self) -> int:
        return self.elapsed_s - self.totals.observed_s

    @property
    def left_s(self) -> float:
        """An upper bound, since unobserved time may have been downtime. Negative if the budget is exceeded."""
        return self.allowed_s - self.totals.down_s

    @property
    def state(self) -> str:
        """`met` only if the budget would hold even with all unobserved time as downtime."""
        if self.left_s < 0:
            return "exceeded"
        return "met" if self.totals.observed_s and self.unobserved_s <= self.left_s else "inconclusive"


def _first(year: int, month: int) -> int:
    return calendar.timegm((year, month, 1, 0, 0, 0))
