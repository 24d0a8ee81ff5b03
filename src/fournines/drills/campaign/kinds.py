"""The faults that a campaign can inject on a cloud, and their possible targets.

Both derive from each fault's attributes and from the cloud, so there is no list to maintain:

    the fault                        its targets
    defines `choices`                those choices, with one kind for each fault class
    targets a leader                 that leader, resolved at drill time
    targets a role (`storage:2`)     any that many hosts of the role
    silences or severs hosts         any host whose role has the fault's class (`budgets.ROLES`)
    stops or acts on a service       any member of the service
    none of these                    no target, like the null fault

A single-host fault can also target a leader by name if every candidate for it is in the pool, such as `vip` for a
controller's power loss: losing the leader is the case that drills are for.
"""

from __future__ import annotations

from collections.abc import Callable, Collection, Iterable, Iterator
from dataclasses import dataclass
from typing import Any, Self, get_args

from fournines.drills.evidence.files import KindFile
from fournines.drills.faults import Fault, named
from fournines.drills.targets import LEADERS, NO_TARGET, role_selection
from fournines.errors import DrillError, NinesError
from fournines.model.budgets import CLASSES, ROLES, label, letter_of
from fournines.model.cloud import Cloud, Role
from fournines.model.columns import Letter
from fournines.services.openstack.neutron.backend import counterpart

TargetCheck = Callable[[Fault, str], None]
"""Raises NinesError with the reason if the fault cannot be injected now on the target, a host or a leader."""


@dataclass(frozen=True, slots=True)
class Kind:
    """One fault and its possible targets on this cloud."""

    fault: str
    words: tuple[str, ...]
    """Literal targets. Empty if `count` is more than 1."""
    pool: tuple[str, ...] = ()
    """Any `count` of these hosts form a target."""
    count: int = 1

    @property
    def letter(self) -> Letter:
        """The fault class, the same for all targets. Raises DrillError for an unknown fault."""
        return named(self.fault).aimed((*self.words, *self.pool)[0]).letter

    def as_json(self) -> dict[str, Any]:
        return {"fault": self.fault, "words": list(self.words), "pool": list(self.pool), "count": self.count}

    @classmethod
    def parse(cls, stored: KindFile) -> Self:
        return cls(stored.fault, stored.words, stored.pool, stored.count)


@dataclass(frozen=True, slots=True)
class Impossible:
    """A fault, or some of its targets, that a campaign skips."""

    fault: str
    targets: tuple[str, ...]
    """The skipped targets. Empty if the fault is impossible on this cloud."""
    why: str

    def as_json(self) -> dict[str, Any]:
        return {"fault": self.fault, "targets": list(self.targets), "why": self.why}


def letters(words: Iterable[str]) -> list[Letter]:
    """The fault classes with these names or letters, without duplicates. Raises DrillError for an unknown one."""
    found: dict[Letter, None] = {}
    for word in words:
        if not (letter := letter_of(word)):
            available = ", ".join(map(label, CLASSES))
            raise DrillError(f"unknown fault class: {word}", f"choose from: {available}", code="CAMPAIGN-CLASS-UNKNOWN")
        found[letter] = None
    return [*found]


def kinds(
    cloud: Cloud, faults: Iterable[Fault], check: TargetCheck, classes: Collection[Letter] = ()
) -> tuple[list[Kind], list[Impossible]]:
    """Returns (possible kinds, skipped faults and targets), in the order of `faults`. Empty `classes` means all."""
    found: list[Kind] = []
    skipped: list[Impossible] = []
    for fault, kind in _candidates(cloud, faults, classes, skipped):
        refused: dict[str, str] = {}
        for target in (*kind.words, *kind.pool):
            try:
                check(fault, target)
            except NinesError as error:
                refused[target] = error.message
        words = tuple(word for word in kind.words if word not in refused)
        pool = tuple(name for name in kind.pool if name not in refused)
        if len(pool) < kind.count:
            pool = ()
        if words or pool:
            found.append(Kind(fault.name, words, pool, kind.count))
        # Several hosts often share one reason.
        by_reason: dict[str, list[str]] = {}
        for target, why in refused.items():
            by_reason.setdefault(why, []).append(target)
        everywhere = not words and not pool
        for why, targets in by_reason.items():
            skipped.append(Impossible(fault.name, () if everywhere and len(by_reason) == 1 else tuple(targets), why))
    return found, skipped


def _candidates(
    cloud: Cloud, faults: Iterable[Fault], classes: Collection[Letter], skipped: list[Impossible]
) -> Iterator[tuple[Fault, Kind]]:
    wanted = classes or CLASSES
    for fault in faults:
        if choices := fault.choices(cloud):
            each = (Kind(fault.name, tuple(words)) for words in choices)
            yield from ((fault, kind) for kind in each if kind.letter in wanted)
            continue
        if fault.letter not in wanted:
            continue
        try:
            yield fault, _kind(cloud, fault)
        except NinesError as error:
            skipped.append(Impossible(fault.name, (), error.message))


def _kind(cloud: Cloud, fault: Fault) -> Kind:
    """The fault's targets according to the cloud file alone. Raises NinesError if it has none."""
    members = _members(cloud, fault)
    if fault.target in LEADERS:
        service = counterpart(cloud, LEADERS[fault.target].service)
        if not _hosts(cloud, service):
            raise NinesError(f"the cloud has no {service}", code="CAMPAIGN-NO-TARGET")
        return Kind(fault.name, (fault.target,))
    role = fault.target.partition(":")[0]
    count = 1
    if role in get_args(Role):
        pool, count = role_selection(fault.target, cloud)
    elif fault.target:
        return Kind(fault.name, (fault.target,))
    elif fault.silences or fault.severs:
        pool = tuple(host.name for host in cloud.hosts if any(ROLES[role] == fault.letter for role in host.roles))
        if not pool:
            raise NinesError(f"the cloud has no host of class {label(fault.letter)}", code="CAMPAIGN-NO-TARGET")
    elif members is not None:
        pool = members
    else:
        return Kind(fault.name, (NO_TARGET,))
    if members is not None:
        pool = tuple(name for name in pool if name in members)
    if len(pool) < count:
        raise NinesError(f"needs {count} hosts, but only {len(pool)} run the service", code="CAMPAIGN-NO-TARGET")
    candidates = {word: _hosts(cloud, counterpart(cloud, leader.service)) for word, leader in LEADERS.items()}
    words = tuple(word for word, hosts in candidates.items() if hosts and set(hosts) <= set(pool)) if count == 1 else ()
    return Kind(fault.name, words, pool, count)


def _members(cloud: Cloud, fault: Fault) -> tuple[str, ...] | None:
    """Hosts of the fault's service; None if the fault has no service. Raises NinesError if the cloud lacks it."""
    service = fault.stops or fault.service
    if not service:
        return None
    if not (hosts := _hosts(cloud, service)):
        raise NinesError(f"the cloud has no {service}", code="CAMPAIGN-NO-TARGET")
    return hosts


def _hosts(cloud: Cloud, service: str) -> tuple[str, ...]:
    return tuple(host.name for host in cloud.services[service].hosts) if service in cloud.services else ()
