"""How much of the time with too many failure domains down a large Ceph really has a blocked placement group (PG).

In a small cluster, any hosts of different domains share a PG. In a large one they may not, and Ceph may have recovered
the first one's replicas before the next one fails. The fault tree has this as the condition of an inhibit gate.

Hosts and disks count as equal, and device classes as one. A host is exposed until its last PG has been recovered.
"""

from __future__ import annotations

import math
from collections.abc import Mapping
from dataclasses import dataclass
from itertools import product

from fournines.design.predict.parts import Part
from fournines.design.predict.rates import YEAR_HOURS, Rate
from fournines.model.cloud import Placement, Spread
from fournines.services.ceph.pgs import TARGET_PER_OSD

LARGE = 16
"""Storage hosts from which the condition is modelled. With fewer it counts as certain."""
_DOWN_OUT_HOURS = 1 / 6
"""Ceph's `mon_osd_down_out_interval`. A whole rack is never marked out."""


@dataclass(frozen=True, slots=True)
class Layout:
    hosts: int
    disks: int
    domains: int
    size: int
    blocking: int
    """The number of a PG's replicas whose loss blocks it."""
    by_rack: bool

    def condition(self, rates: Mapping[str, Rate]) -> float:
        """P(a PG is blocked | `blocking` domains have a failure)."""
        failed = sum(count * share for count, share in self._units(rates, math.inf))
        one = -math.expm1(-failed / self.domains)
        # The binomial tail, summed upwards: 1 minus its head would cancel to nothing.
        term, tail = (1 - one) ** self.domains, 0.0
        if term < 1e-100:
            return self.blocked(rates)
        for down in range(1, self.domains + 1):
            term *= (self.domains - down + 1) / down * one / (1 - one)
            tail += term if down >= self.blocking else 0.0
        return min(1.0, self.blocked(rates) / tail) if tail else 1.0

    def blocked(self, rates: Mapping[str, Rate]) -> float:
        """P(independent failures block a PG), from the expected number of sets of failed units that share one."""
        apart = math.perm(self.domains, self.blocking) / self.domains**self.blocking
        choices = self.disks * TARGET_PER_OSD / self.size * math.perm(self.size, self.blocking)
        expected = 0.0
        for units in product(self._units(rates, self.recovery_hours(rates)), repeat=self.blocking):
            sets = apart * math.prod(count for count, _ in units)
            expected += sets * math.prod(share for _, share in units) * -math.expm1(-choices / sets)
        return -math.expm1(-expected / math.factorial(self.blocking))

    def recovery_hours(self, rates: Mapping[str, Rate]) -> float:
        """Until a lost host's replicas are elsewhere: as for one disk, if enough OSDs share the backfill."""
        own = self.disks / self.hosts
        # Without a spare domain, replicas stay in theirs.
        targets = (self.disks if self.domains > self.size else self.disks / self.domains) - own
        if targets <= 0 or (self.by_rack and self.hosts < 2 * self.domains):
            return math.inf
        slower = own * min(targets, TARGET_PER_OSD) / min(targets, own * TARGET_PER_OSD)
        return _DOWN_OUT_HOURS + slower * rates["disk"].repair_hours

    def _units(self, rates: Mapping[str, Rate], recovery_hours: float) -> list[tuple[int, float]]:
        """For hosts, disks and racks: their number, and the share of time in which one's replicas are missing."""
        kinds = (rates[kind] for kind in ("hardware", "system", "daemon"))
        host = sum((1 - rate.beta) * _exposed(rate, recovery_hours) for rate in kinds)
        racks = [(self.domains, _exposed(rates["rack"], math.inf))] if self.by_rack else []
        return [(self.hosts, host), (self.disks, _exposed(rates["disk"], math.inf)), *racks]


def _exposed(rate: Rate, recovery_hours: float) -> float:
    """Repair times are exponential, and end the exposure unless the recovery does so first."""
    repair = rate.repair_hours and rate.repair_hours * -math.expm1(-recovery_hours / rate.repair_hours)
    hours = rate.coverage * rate.restart_seconds / 3600 + (1 - rate.coverage) * repair
    return rate.failures_per_year * hours / YEAR_HOURS if rate.counted else 0.0


def condition_of(placement: Placement, spread: Spread) -> Part | None:
    """The conditioning event of a service with replicas on disks; None where it counts as certain."""
    hosts, disks = placement.hosts, sum(len(host.disks) for host in placement.hosts)
    domains = len({spread.domain_of(host) for host in hosts})
    if len(hosts) < LARGE or not (disks and spread.spare and spread.copies) or domains < spread.copies:
        return None
    layout = Layout(len(hosts), disks, domains, spread.copies, spread.spare + 1, spread.domain == "rack")
    return Part("they share a placement group", "condition", "", ("services", "ceph"), chance=layout.condition)
