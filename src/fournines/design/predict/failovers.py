"""Downtime caused by failovers.

Even while enough members are up, the loss of the active member, or of one that holds replicas, blocks clients for as
long as the configured timers allow. Some failovers also fail and need an operator.

    seconds per year = losses per year x (coverage x bound + (1 - coverage) x time to repair)

The result is pessimistic: the bound is an upper bound, and two failovers from one host (VIP and writer) both count.
"""

from __future__ import annotations

import math
from collections.abc import Iterator, Mapping
from dataclasses import dataclass
from functools import lru_cache

from fournines.design.predict.analysis import Analysis
from fournines.design.predict.rates import Rate
from fournines.model import cells
from fournines.model.cloud import Cloud, Failover, Placement
from fournines.model.timers import LAB, Timers
from fournines.services import service_as
from fournines.services.protocols import Replicated


@dataclass(frozen=True, slots=True)
class Loss:
    """The failovers of one service that affect the clients of a user-visible service."""

    service: str
    what: str
    """The kind of member lost: `hosts` or `daemons`. The report's random draws are seeded with this string."""
    per_year: float
    seconds: float
    """Upper bound on the duration of a successful failover."""
    coverage: float
    failed_seconds: float
    """Mean outage after a failed failover."""
    share: float = 1.0
    """Fraction of clients affected: those whose data has a replica on the lost member."""
    tunable: bool = True
    """Whether the bound would be shorter with the lab's timers, the shortest that are drilled."""

    @property
    def yearly_s(self) -> float:
        """Mean seconds of downtime per year, from successful and failed failovers."""
        one = self.coverage * self.seconds + (1 - self.coverage) * self.failed_seconds
        return self.per_year * self.share * one


def losses(analysis: Analysis, cloud: Cloud) -> Iterator[Loss]:
    """The failovers of every dependency that has a failover time."""
    rate = analysis.rates["failover"]
    for placement in analysis.structure.dependencies if rate.counted else ():
        if placement.failover and len(placement.hosts) > 1:
            yield from _service_losses(placement, placement.failover, analysis, cloud, rate)


def _cell_share(placement: Placement, analysis: Analysis, cloud: Cloud) -> float:
    """The share of requests that meet the placement's cell: that of its compute hosts among the cells in the tree.
    Nova's lists, quota and scheduler read every cell's database, so its failover delays them all."""
    cell = cells.cell_of(placement.name)
    if not cell or placement.strategy.reach == "proxy":
        return 1.0
    if any(cells.cell_of(need.target) == cell for need in analysis.visible.needs):
        return 1.0
    counted = {cells.cell_of(each.name) for each in analysis.structure.dependencies}
    sizes = {name: len(hosts) for name, hosts in cells.compute_hosts(cloud).items() if name in counted}
    return sizes.get(cell, 0) / max(1, sum(sizes.values()))


def _service_losses(
    placement: Placement, failover: Failover, analysis: Analysis, cloud: Cloud, rate: Rate
) -> Iterator[Loss]:
    copies = service_as(cloud, placement.name, Replicated).spread(cloud).copies
    share = min(1.0, copies / len(placement.hosts)) if copies else 1.0
    share *= _cell_share(placement, analysis, cloud)
    killed = failover.timer if failover.killed is None else failover.killed
    for what, timer in (("hosts", failover.timer), ("daemons", killed)):
        if not timer:
            continue
        # DRBD's backup host matters, but runs no daemon.
        each = failover.of == "each" and (what == "hosts" or not placement.strategy.disk)
        yearly = _per_year(placement, analysis, hosts=what == "hosts", each=each)
        seconds = float(getattr(cloud.timers, timer)())
        safe = what == "daemons" or not failover.fenced or all(host.bmc for host in placement.hosts)
        # Even without a failover, most failed daemons are restarted automatically.
        mttr_hours = (
            rate.repair_hours if what == "hosts" else min(rate.repair_hours, analysis.rates["daemon"].down_hours)
        )
        coverage = rate.coverage if safe else 0.0
        tunable = getattr(_shortest(tuple(vars(cloud.timers).items())), timer)() < seconds
        yield Loss(placement.name, what, yearly, seconds, coverage, mttr_hours * 3600, share, tunable)


@lru_cache(maxsize=16)
def _shortest(timers: tuple[tuple[str, float], ...]) -> Timers:
    return LAB.but({name: value for name, value in timers if value < getattr(LAB, name) or not Timers.configures(name)})


def _per_year(placement: Placement, analysis: Analysis, *, hosts: bool, each: bool) -> float:
    """Losses per year: of all members if `each`, otherwise of the active one (the mean over all members)."""
    parts = analysis.structure.parts
    by_part: Mapping[str, float] = {
        name: analysis.per_year(parts[name])
        for names in analysis.structure.members[placement.name]
        for name in names
        if name in parts and (parts[name].kind == "host") == hosts
    }
    total = math.fsum(by_part.values())
    return total if each else total / len(placement.hosts)
