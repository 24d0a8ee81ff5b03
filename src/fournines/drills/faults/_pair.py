"""Two simultaneous faults as one, named and targeted `FIRST+SECOND`. The second is injected while the first is active.

The budgets of both apply as long as the cloud can survive the pair. Service may stop (class X) when the pair takes more
members of a service than it can spare, or when a lost host cannot be fenced and ran something that must never run
twice. Then no data may be lost, and recovery must be automatic.
"""

from __future__ import annotations

from collections.abc import Sequence
from typing import ClassVar

from fournines.drills.faults import AND, Fault, Means, booted
from fournines.errors import DrillError, HostError
from fournines.hosts import Host, Power
from fournines.model.cloud import Cloud
from fournines.model.columns import SEVERITY, Letter
from fournines.parallel import parallel
from fournines.services import service_as
from fournines.services.protocols import Replicated


class Pair(Fault):
    """The result of `both`. Heals the second fault, then the first."""

    first: ClassVar[Fault]
    second: ClassVar[Fault]
    aims: tuple[str, str] = ("", "")
    """The target of each fault."""
    hosts_of_each: tuple[Sequence[str], Sequence[str]] | None = None
    """The hosts of each fault, set by `equipped`."""

    @property
    def injures(self) -> bool:
        return self.first.injures or self.second.injures

    @property
    def kind(self) -> str:
        return f"{self.first.kind}{AND}{self.second.kind}"

    def parts(self, names: Sequence[str]) -> Sequence[tuple[Fault, Sequence[str]]]:
        of_each = self.hosts_of_each or (names, names)
        return ((self.first, of_each[0]), (self.second, of_each[1]))

    def aimed(self, target: str) -> Fault:
        one, _, other = target.partition(AND)
        aims = (one, other or one)
        made = both(self.first.aimed(aims[0]), self.second.aimed(aims[1]))
        made.aims = aims
        return made

    def equipped(self, means: Means, names: Sequence[str]) -> Fault:
        hosts_of_each = (means.aim(self.aims[0]), means.aim(self.aims[1]))
        shared = {*hosts_of_each[0]} & {*hosts_of_each[1]}
        if shared and (self.first.silences or self.first.clashes(self.second)):
            shared_names = ", ".join(sorted(shared))
            raise DrillError(
                f"{self.name}: cannot inject both faults on {shared_names}",
                "choose different hosts",
                code="TARGET-CONFLICT",
            )
        first, second = self.first.equipped(means, hosts_of_each[0]), self.second.equipped(means, hosts_of_each[1])
        may_stop = _exceeds_redundancy(means.cloud, ((first, hosts_of_each[0]), (second, hosts_of_each[1])))
        made = both(first, second, may_stop=may_stop)
        made.aims, made.hosts_of_each = self.aims, hosts_of_each
        return made

    def possible(self, targets: Sequence[Host]) -> None:
        for fault, hosts in self._each(targets):
            fault.possible(hosts)

    def inject(self, targets: Sequence[Host]) -> None:
        for fault, hosts in self._each(targets):
            fault.inject(hosts)

    def heal(self, targets: Sequence[Host]) -> None:
        off = [host for host in targets if isinstance(host, Power) and host.power() == "off"]
        try:
            self.second.heal(targets)
            rest = self.first
        except HostError:
            # Powering a host on may require the first fault to be healed.
            self.first.heal(targets)
            rest = self.second
        # A real host accepts the other heal's commands only minutes after it is powered on.
        parallel(booted, off)
        rest.heal(targets)

    def _each(self, targets: Sequence[Host]) -> list[tuple[Fault, list[Host]]]:
        names = [host.name for host in targets]
        return [(fault, [host for host in targets if host.name in own]) for fault, own in self.parts(names)]


def both(one: Fault, other: Fault, *, may_stop: bool = False) -> Pair:
    """Combine two faults. `may_stop`: together they exceed the cloud's redundancy. Raises DrillError."""
    if alone := [fault.name for fault in (one, other) if fault.loses_data]:
        raise DrillError(
            f"{alone[0]} cannot be combined with another fault", "drill it alone", code="TARGET-UNSUITABLE"
        )
    heavier = max((one, other), key=lambda fault: SEVERITY.index(fault.letter))
    letter_of_both: Letter = "X" if may_stop else heavier.letter

    class Both(Pair):
        name = f"{one.name}{AND}{other.name}"
        letter = letter_of_both
        first, second = one, other
        silences = one.silences or other.silences
        severs = one.severs or other.severs
        unfenced = one.unfenced or other.unfenced
        # The timers bound a single failure, not two that overlap.
        bounded = one.bounded and other.bounded and not (one.injures and other.injures)
        blocks = may_stop or one.blocks or other.blocks
        target = AND.join((one.target, other.target)) if one.target and other.target else one.target or other.target

    return Both()


def _exceeds_redundancy(cloud: Cloud, parts: Sequence[tuple[Fault, Sequence[str]]]) -> bool:
    """Whether some service stays unavailable until the heal."""
    unfenced = {name for fault, names in parts if fault.unfenced for name in names}
    gone = {name for fault, names in parts if fault.silences or fault.severs for name in names}
    for placement in cloud.services.values():
        waits = placement.failover is not None and placement.failover.fenced
        if waits and unfenced & gone & {host.name for host in placement.hosts}:
            return True
        stopped = {name for fault, names in parts if fault.stops == placement.name for name in names}
        lost = [host for host in placement.hosts if host.name in gone | stopped]
        spread = service_as(cloud, placement.name, Replicated).spread(cloud)
        # A service with a single member is lost by one fault alone, and that fault's own class applies.
        several = len(placement.hosts) > 1 and placement.strategy.supervisor != "elsewhere"
        if several and len({spread.domain_of(host) for host in lost}) > spread.spare:
            return True
    return False
