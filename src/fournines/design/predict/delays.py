"""Downtime that is neither in a fault tree nor in the failover from one lost member.

    the loss of                      costs
    a compute host                   the queue of its guests; the host's repair for those that fit nowhere; and failed
                                     creates until Nova marks it down
    a host with its BMC              an operator's response, where the failover needs a fence
    a rack, an only feed or switch   a failover of each service there, after an operator's response if the BMCs fail too
    all controllers at once          an operator's response if one does not return, since Galera waits for it
    a network's only DHCP agent      its rescheduling
    Open vSwitch                     its restart for the host's guests, and a failover for its routers

An operator responds in `rates.failover.repair_hours`. A repair that comes sooner ends the wait.
"""

from __future__ import annotations

import math
from collections import defaultdict
from collections.abc import Iterator, Sequence
from dataclasses import dataclass

from fournines.design.predict.analysis import Analysis
from fournines.design.predict.domains import GUESTS, Exposure
from fournines.design.predict.failovers import Loss
from fournines.design.predict.parts import Part
from fournines.design.predict.rates import Rate
from fournines.model import cells
from fournines.model.cloud import Cloud, Placement

_HOST = Part("a host", "host", "its peers", ())
_DAEMON = Part("a daemon", "daemon", "its peers", ())
_ROUTERS = ("neutron-l3", "ovn-gateway")
_RESPONSE_FIX = "have an operator run `nines lost` sooner (rates.failover.repair_hours)"
_QUEUE_FIX = "run fewer guests on each host (load.guests), or measure timers.guest_queue on your hardware"
_ROOM_FIX = "keep room for evacuated guests in each cell (nines explain CAPACITY-GUESTS)"
_FENCE_FIX = "only faster fencing (timers.fence) or fewer host failures help"


@dataclass(frozen=True, slots=True)
class Delay:
    what: str
    kind: str
    """The rate that its frequency follows."""
    per_year: float
    """Already multiplied by the share of clients affected."""
    mean_s: float
    fix: str

    @property
    def yearly_s(self) -> float:
        return self.per_year * self.mean_s


def until(limit_s: float, repair_s: float) -> float:
    """The mean of an outage that ends at this limit, or with an earlier repair of this mean duration."""
    return -repair_s * math.expm1(-limit_s / repair_s) if repair_s else 0.0


def delays(analysis: Analysis, cloud: Cloud, losses: Sequence[Loss]) -> Sequence[Delay]:
    """One for each description and kind of rate."""
    if not analysis.rates["failover"].counted:
        return ()
    sums: defaultdict[tuple[str, str, str], list[float]] = defaultdict(lambda: [0.0, 0.0])
    for each in _Delays(analysis, cloud, losses).all():
        if each.yearly_s > 0:
            total = sums[each.what, each.kind, each.fix]
            total[0] += each.per_year
            total[1] += each.yearly_s
    return [Delay(what, kind, times, seconds / times, fix) for (what, kind, fix), (times, seconds) in sums.items()]


class _Delays:
    def __init__(self, analysis: Analysis, cloud: Cloud, losses: Sequence[Loss]) -> None:
        self._analysis = analysis
        self._rates = analysis.rates
        self._timers = cloud.timers
        self._cloud = cloud
        self._needed = {each.name: each for each in analysis.structure.dependencies}
        self._losses = {loss.service: loss for loss in losses if loss.what == "hosts"}
        self._response_s = analysis.rates["failover"].repair_hours * 3600
        self._host_failures = list(_HOST.failures(analysis.rates))

    def all(self) -> Iterator[Delay]:
        waited: list[Placement] = []
        # Singletons on the same hosts wait for the same operator, so only the costliest counts.
        for loss in sorted(self._losses.values(), key=lambda loss: -loss.yearly_s):
            placement = self._needed[loss.service]
            if (failover := placement.failover) is None:
                continue
            if failover.fenced:
                if any(each.hosts == placement.hosts for each in waited):
                    continue
                waited.append(placement)
            share = loss.share if failover.of == "each" else loss.share / len(placement.hosts)
            yield from self._shared_parts(loss, share, fenced=failover.fenced)
            if failover.fenced and loss.coverage:
                yield self._dead_bmc(share * len(placement.hosts))
        yield from self._evacuations()
        yield from self._scheduling()
        yield from self._blackouts()
        yield from self._dhcp()
        yield from self._switch()

    def _queue_s(self, hosts: int) -> float:
        """The mean wait of these hosts' guests for their turn."""
        return (hosts * self._analysis.domains.guests - 1) / 2 * self._timers.guest_queue

    def _shared_parts(self, loss: Loss, share: float, *, fenced: bool) -> Iterator[Delay]:
        """`share`: of the clients, for one lost member. The loss of all members is in the fault tree already."""
        for each in self._analysis.domains.exposures(loss.service):
            rate = self._rates[each.kind]
            if rate.counted and each.members < len(self._needed[loss.service].hosts):
                per_year = rate.failures_per_year * min(1.0, share * each.members)
                yield from self._shared_part(each, loss, rate, per_year, waits=fenced and not each.fenceable)

    def _shared_part(self, lost: Exposure, loss: Loss, rate: Rate, per_year: float, *, waits: bool) -> Iterator[Delay]:
        repair_s = rate.down_hours * 3600
        seconds = loss.seconds + (self._queue_s(lost.members) if loss.service == GUESTS else 0)
        if lost.stranded:
            yield Delay("guests that fit on no other host", rate.kind, per_year * lost.stranded, repair_s, _ROOM_FIX)
            per_year *= 1 - lost.stranded
        if waits:
            what = f"waits for an operator after a lost {lost.kind}"
            yield Delay(what, rate.kind, per_year, until(self._response_s + seconds, repair_s), _RESPONSE_FIX)
        else:
            fix = f"make such failures rarer (rates.{rate.kind})"
            mean_s = loss.coverage * seconds + (1 - loss.coverage) * loss.failed_seconds
            yield Delay(f"failovers after a lost {lost.kind}", rate.kind, per_year, mean_s, fix)

    def _dead_bmc(self, hosts: float) -> Delay:
        """`hosts`: how many hosts' failures a client meets."""
        bmc = self._rates["bmc"]
        hardware, per_year = self._host_failures[0]
        return Delay(
            "waits for an operator after a host died with its BMC",
            hardware.kind,
            hosts * per_year * bmc.beta if bmc.counted else 0.0,
            until(self._response_s, hardware.down_hours * 3600),
            _RESPONSE_FIX,
        )

    def _evacuations(self) -> Iterator[Delay]:
        if GUESTS not in self._losses:
            return
        domains = self._analysis.domains
        queue_s = self._queue_s(1)
        what = f"evacuation queues of {domains.guests} guests a host, {queue_s:.0f} s on average"
        for rate, per_year in self._host_failures:
            yield Delay(what, rate.kind, per_year * (1 - domains.stranded), queue_s, _QUEUE_FIX)
            longer_s = max(0.0, rate.down_hours * 3600 - self._losses[GUESTS].seconds)
            yield Delay("guests that fit on no other host", rate.kind, per_year * domains.stranded, longer_s, _ROOM_FIX)

    def _scheduling(self) -> Iterator[Delay]:
        """Each compute host gets its share of the new guests, so a client meets the failures of one."""
        compute = self._needed.get("nova-compute")
        if self._analysis.visible.name != "create-guest" or compute is None or len(compute.hosts) < 2:
            return
        fenced = "instance-ha" in self._cloud.services and all(host.bmc for host in compute.hosts)
        seconds = self._timers.compute_marked_down() if fenced else self._timers.service_down
        for rate, per_year in self._host_failures:
            yield Delay(f"scheduling to a dead host, {seconds:.1f} s each", rate.kind, per_year, seconds, _FENCE_FIX)

    def _blackouts(self) -> Iterator[Delay]:
        """A cluster's members all return as reliably as a failover succeeds."""
        clusters = [
            each
            for each in self._needed.values()
            if cells.service_of(each.name) == "galera" and each.strategy.alive == "majority" and len(each.hosts) > 2
        ]
        wait_s = until(self._response_s, self._rates["hardware"].down_hours * 3600)
        structure = self._analysis.structure
        for part in (structure.parts[name] for name in structure.spofs) if clusters else ():
            everything = part.kind == "site" or part.of in ("feed", "switch")
            hit = [each for each in clusters if everything or all(host.name in part.hosts for host in each.hosts)]
            missing = 1 - self._rates["failover"].coverage ** len(hit)
            for rate, per_year in part.failures(self._rates) if hit else ():
                what = "waits for an operator after a blackout that a controller did not survive"
                yield Delay(what, rate.kind, per_year * missing, wait_s, _RESPONSE_FIX)

    def _dhcp(self) -> Iterator[Delay]:
        if "neutron-dhcp" in self._needed and self._analysis.domains.one_dhcp_agent:
            fix = "give each network two agents (services.neutron.dhcp_agents_per_network)"
            for rate, per_year in self._host_failures:
                seconds = until(self._timers.network_reassigned(), rate.down_hours * 3600)
                yield Delay("rescheduling from a network's only DHCP agent", rate.kind, per_year, seconds, fix)

    def _switch(self) -> Iterator[Delay]:
        if "openvswitch" not in self._cloud.services:
            return
        seconds = sum(self._losses[name].seconds for name in _ROUTERS if name in self._losses)
        if self._analysis.visible.name == "guest" or any(
            need.target == "ovn-controller" for need in self._analysis.visible.needs
        ):
            seconds += self._timers.switch_back
        fix = "only fewer crashes help (rates.daemon)"
        yield Delay("crashes of Open vSwitch", "daemon", _DAEMON.per_year(self._rates), seconds, fix)
