"""Builds fault trees from the dependency graph: which combinations of failures take a user-visible service down.

    a service is down   when a dependency of all its members is down, or too few members are up
    a member is down    when its daemons, its host, its disks, or a dependency on the same host are down
    a host is down      when the host itself, its rack, all its feeds or all its switches are down
    a group is down     after a common-cause failure of hosts (`groups.py`), a service's members, feeds or switches
    a cell's members    are all down while that cell's own services are

Members that hold replicas are counted by failure domain (`Replicated.spread`). Soft needs are ignored, as are
`Needs.changes` for read-only services. An external service is assumed never to fail.

Part and gate names appear in the JSON and Open-PSA output, and `fournines.report.posterior` matches on part names.
"""

from __future__ import annotations

from collections.abc import Callable, Collection, Iterable, Mapping, Sequence
from dataclasses import dataclass, field
from functools import cached_property, partial
from itertools import groupby
from typing import Literal

from fournines.design.faulttree.bdd import Bdd
from fournines.design.faulttree.cut_sets import CutSets, minimal
from fournines.design.faulttree.nodes import TooManyNodesError
from fournines.design.faulttree.singles import SinglesCache, singles
from fournines.design.faulttree.tree import FaultTree, Gate
from fournines.design.faulttree.tree import Kind as GateKind
from fournines.design.predict.groups import common_causes
from fournines.design.predict.parts import Part
from fournines.design.predict.placement_groups import condition_of
from fournines.design.predict.public_path import with_public_path
from fournines.design.predict.visible import Visible
from fournines.errors import NinesError
from fournines.model import cells
from fournines.model.cloud import Cloud, Host, Needs, Placement, Spread
from fournines.services import service_as
from fournines.services.protocols import Replicated

_MAX_VOTERS = 10
"""The largest quorum attempted. Each extra voter more than doubles the BDD; eleven did not finish in minutes."""
_MAX_CELLS = 2
"""The cells that count as alternatives to each other. Each further one multiplies the BDD, and leaving it out only
adds the time for which the two largest are down at once."""


@dataclass(frozen=True)
class Structure:
    """The fault tree of one user-visible service, and its qualitative properties. Event probabilities are all 0."""

    tree: FaultTree
    parts: Mapping[str, Part]
    """Event -> the part."""
    dependencies: Sequence[Placement]
    """The services that it depends on, each once. Their failovers affect its clients."""
    ordering: Callable[[], Sequence[str]]
    """Computes `order` on demand."""
    membership: Callable[[], Mapping[str, Sequence[Sequence[str]]]]
    """Computes `members` on demand."""
    known: SinglesCache = field(default_factory=dict[str, Collection[str]])
    """A cache of the single points of failure below each gate, shared by all trees of a cloud."""

    @cached_property
    def order(self) -> Sequence[str]:
        """A good variable order for the BDD."""
        return self.ordering()

    @cached_property
    def members(self) -> Mapping[str, Sequence[Sequence[str]]]:
        """Dependency -> for each member, the parts whose failure takes it down: daemons and disks, then its host."""
        return self.membership()

    @property
    def voters(self) -> int:
        """The size of the largest quorum, which decides the size of the BDD."""
        return max((len(each.hosts) for each in self.dependencies if each.strategy.alive == "majority"), default=0)

    @cached_property
    def bdd(self) -> Bdd:
        """Raises NinesError if the BDD is too large, without an attempt when there are too many voters."""
        if self.voters <= _MAX_VOTERS:
            try:
                return Bdd.of(self.tree, hint=self.order)
            except TooManyNodesError:
                pass
        raise NinesError(
            f"a quorum of {self.voters} hosts is too large for an exact prediction ({self.tree.top})",
            "limit the control role to seven hosts (nines explain QUORUM-MANY); `nines check` works with more",
            code="PREDICT-QUORUM-TOO-LARGE",
        )

    @cached_property
    def spofs(self) -> tuple[str, ...]:
        """The single points of failure, sorted. Computed without the BDD, which is large for large quorums."""
        return tuple(sorted(singles(self.tree, self.known)))

    @cached_property
    def cut_sets(self) -> CutSets:
        """All minimal cut sets."""
        return minimal(self.bdd)


@dataclass
class Structures:
    """Builds the trees of one cloud. Gates and parts are created once and shared between the trees."""

    cloud: Cloud
    everywhere: Sequence[Part] = ()
    """Additional parts that every service depends on."""

    def __post_init__(self) -> None:
        self.cloud = with_public_path(self.cloud)
        self._gates: dict[str, Gate] = {}
        self._parts: dict[str, Part] = {}
        self._known: SinglesCache = {}
        self._sizes: dict[str, int] = {}
        self._sites = {host.name: _site(host) for host in self.cloud.hosts}
        self._groups = common_causes(self.cloud)
        self._members: dict[str, Sequence[Sequence[str]]] = {}
        self._on: dict[str, frozenset[str]] = {
            name: frozenset(host.name for host in placement.hosts) for name, placement in self.cloud.services.items()
        }
        self._needed_locally = {
            need.target
            for placement in self.cloud.services.values()
            for need in placement.needs
            if need.alive == "local" and not need.soft
        }
        """Services that others need on their own host."""
        self._sizes["feeds"] = len({name for host in self.cloud.hosts for name in host.feeds})
        self._sizes["switches"] = len({name for host in self.cloud.hosts for name in host.switches})

    def of(self, visible: Visible) -> Structure:
        """The tree of one user-visible service."""
        met: dict[str, Placement] = {}
        inputs = [
            self._need_unmet(need, visible.changes, met)
            for need in visible.needs
            if self._counts(need, visible.changes)
        ]
        dependencies = {placement.name: placement for placement in met.values()}
        top = self._gate(f"no {visible.name}", "or", [*inputs, *map(self._part, self.everywhere)])
        gates, parts = self._below(top)
        return Structure(
            FaultTree(top, gates, dict.fromkeys(parts, 0.0)),
            parts,
            tuple(dependencies.values()),
            partial(self._order, parts),
            lambda: {name: self._member_parts(placement) for name, placement in dependencies.items()},
            self._known,
        )

    def _counts(self, need: Needs, changes: bool) -> bool:
        there = self.cloud.services.get(need.target)
        return not need.soft and there is not None and bool(there.hosts) and (changes or not need.changes)

    def _need_unmet(self, need: Needs, changes: bool, met: dict[str, Placement]) -> str:
        """The gate for "this need is not met". `met` collects gate name -> target for every need visited."""
        placement = self.cloud.services[need.target]
        name = f"{need.target}: {need.alive}" + (" to change" if changes else "")
        if name in met:
            return name
        met[name] = placement
        below = [
            self._need_unmet(other, changes, met)
            for other in self._global(placement, set())
            if self._counts(other, changes)
        ]
        # A need for "one" is for the host only, so a common-cause failure of the daemons does not affect it.
        common = self._common_causes(placement, set()) if need.alive != "one" else ()
        if (
            need.alive == "any"
            and self.cloud.cells
            and any(cells.cell_of(it.target) for it in placement.needs if it.soft)
        ):
            return self._gate(name, "or", [*below, self._no_cell(name, placement, changes, met), *common])
        return self._gate(name, "or", [*below, self._too_few(need, placement), *common])

    def _no_cell(self, name: str, placement: Placement, changes: bool, met: dict[str, Placement]) -> str:
        """The gate for "in each cell, the members or the cell's own services are down". A soft need of a cell's
        service is a hard one for the members in that cell."""
        members: dict[str | None, list[Host]] = {}
        for host in placement.hosts:
            members.setdefault(host.cell, []).append(host)
        if members.keys() == {None}:
            return self._too_few(Needs(placement.name), placement)
        each: list[str] = []
        for cell in sorted(members, key=lambda cell: -len(members[cell]))[:_MAX_CELLS]:
            what = f"{placement.name} members in {cell or self.cloud.cell}"
            down = self._all_down(what, what, members[cell], partial(self._member_failure, placement))
            own = [
                self._need_unmet(it, changes, met)
                for it in placement.needs
                if cell and cells.cell_of(it.target) == cell
            ]
            each.append(self._gate(f"{name} in {cell or self.cloud.cell}", "or", [down, *own]))
        return self._gate(f"{name} in any cell", "and", each)

    def _global(self, placement: Placement, seen: set[str]) -> Iterable[Needs]:
        """The needs common to all members: the service's non-local needs, and those of its local dependencies."""
        if placement.name in seen:
            return
        seen.add(placement.name)
        for need in placement.needs:
            if need.alive != "local":
                yield need
            elif not need.soft and need.target in self.cloud.services:
                yield from self._global(self.cloud.services[need.target], seen)

    def _too_few(self, need: Needs, placement: Placement) -> str:
        hosts = placement.hosts
        if need.alive == "one":
            if placement.failover and len(hosts) > 1:
                # Another host takes over; `failovers.py` accounts for the failover time.
                return self._all_down(f"{need.target}: every host of it", need.target, hosts, self._host_part)
            # The hosts are equivalent, so the first represents them all.
            return self._host(next(iter(hosts)))
        spread = service_as(self.cloud, placement.name, Replicated).spread(self.cloud)
        if need.alive == "all-but-one":
            domains = self._domains(placement, spread)
            name = f"{need.target}: more than {spread.spare} {spread.domain}s"
            return self._inhibited(self._atleast(name, spread.spare + 1, domains), placement, spread)
        fail = {"any": len(hosts), "majority": spread.spare + 1, "all": 1}[need.alive]
        tie_breaker = placement.tie_breaker if need.alive == "majority" else None
        name = f"{need.target}: {fail} of {len(hosts) + (tie_breaker is not None)}"
        if fail == len(hosts) and not tie_breaker:
            return self._all_down(name, f"{need.target} members", hosts, partial(self._member_failure, placement))
        # Sorted by site, so that shared events are adjacent, which keeps the BDD small.
        return self._atleast(
            name,
            fail,
            [
                *(self._member(placement, host) for host in sorted(hosts, key=self._place)),
                *([self._host(tie_breaker)] if tie_breaker else []),
            ],
        )

    def _all_down(self, name: str, what: str, hosts: Iterable[Host], own: Callable[[Host], str]) -> str:
        """The gate for "all these hosts are down": at each site, a shared part has failed, or `own` of every host."""
        sites: list[str] = []
        for site, there in groupby(sorted(hosts, key=self._place), key=self._place):
            peers = list(there)
            each = self._gate(f"{what} of {site}", "and", [own(host) for host in peers])
            sites.append(self._gate(f"{what} at {site}", "or", [each, self._site(peers[0])]))
        return self._gate(name, "and", sites)

    def _place(self, host: Host) -> str:
        return self._sites[host.name]

    def _inhibited(self, gate: str, placement: Placement, spread: Spread) -> str:
        """In a large Ceph only shared parts block clients for certain; see `placement_groups.py`."""
        if (condition := condition_of(placement, spread)) is None:
            return gate
        shared = [
            self._gate(f"below {placement.name} in {name}", "or", [*map(self._site, hosts)])
            for name, hosts in groupby(sorted(placement.hosts, key=spread.domain_of), key=spread.domain_of)
        ]
        certain = self._atleast(f"{gate}, by shared parts", spread.spare + 1, shared)
        overlap = self._gate(f"{gate}, with common data", "and", [gate, self._part(condition)])
        return self._gate(f"{placement.name}: blocked", "or", [certain, overlap])

    def _domains(self, placement: Placement, spread: Spread) -> list[str]:
        found: list[str] = []
        for name, hosts in groupby(sorted(placement.hosts, key=spread.domain_of), key=spread.domain_of):
            peers = list(hosts)
            below = [*map(self._site, peers), *(self._member_failure(placement, host) for host in peers)]
            found.append(self._gate(f"{placement.name} in {name}", "or", below))
        return found

    def _member(self, placement: Placement, host: Host) -> str:
        name = f"{placement.name} member on {host.name}"
        return self._gate(name, "or", [self._member_failure(placement, host), self._site(host)])

    def _member_failure(self, placement: Placement, host: Host) -> str:
        """The gate for a failure of the member or its host, excluding parts shared with other hosts."""
        name = f"{placement.name} itself on {host.name}"
        if name not in self._gates:
            below = [*self._parts_of(placement, host), *self._locals(placement, host)]
            self._gate(name, "or", [*below, self._host_part(host)])
        return name

    def _parts_of(self, placement: Placement, host: Host) -> list[str]:
        """The parts that belong to this member only."""
        service = placement.name
        group = service if len(placement.hosts) > 1 else ""
        disks = service_as(self.cloud, service, Replicated).parts(self.cloud, host)
        return [
            self._part(Part(f"{service} on {host.name}", "daemon", group, ("services", service), host=host.name)),
            *(
                self._part(
                    Part(f"disk {disk} of {host.name}", "disk", "", ("hosts", host.name, "disks", disk), host=host.name)
                )
                for disk in disks
            ),
        ]

    def _locals(self, placement: Placement, host: Host) -> list[str]:
        return [
            self._member_failure(self.cloud.services[need.target], host)
            for need in placement.needs
            if need.alive == "local" and not need.soft and host.name in self._on.get(need.target, ())
        ]

    def _member_parts(self, placement: Placement) -> Sequence[Sequence[str]]:
        """For each member, the parts whose failure takes it down, excluding parts shared with other hosts."""
        name = placement.name
        if name not in self._members:
            self._members[name] = [[*self._below(self._member_failure(placement, host))[1]] for host in placement.hosts]
        return self._members[name]

    def _host(self, host: Host) -> str:
        return self._gate(f"{host.name} down", "or", [self._host_part(host), self._site(host)])

    def _host_part(self, host: Host) -> str:
        return self._part(Part(f"host {host.name}", "host", _roles(host), ("hosts", host.name), host=host.name))

    def _site(self, host: Host) -> str:
        """The gate for the host's shared parts: its rack, all its feeds, all its switches, its common causes."""
        name = f"below {self._sites[host.name]}"
        if name not in self._gates:
            inputs = [self._part(group) for group in self._groups if host.name in group.hosts]
            if host.rack:
                inputs.append(self._part(Part(f"rack {host.rack}", "rack", "", ("racks", host.rack))))
            inputs += self._all_of("feed", host.feeds) + self._all_of("switch", host.switches)
            self._gates[name] = Gate("or", tuple(inputs))
        return name

    def _all_of(self, kind: Literal["feed", "switch"], names: tuple[str, ...]) -> list[str]:
        """Inputs for "all these feeds (or switches) are down", and for the common cause of all in the cloud.

        Empty if the host declares none.
        """
        section = {"feed": "feeds", "switch": "switches"}[kind]
        own = tuple(sorted(names))
        group = section if self._sizes[section] > 1 else ""
        each = [self._part(Part(f"{kind} {name}", kind, group, (section,))) for name in own]
        below = [self._gate(f"every {kind} of {', '.join(own)}", "and", each)] if len(own) > 1 else each
        if own and group:
            below.append(self._part(Part(f"all {section} at once", "group", section, (section,), of=kind)))
        return below

    def _common_causes(self, placement: Placement, seen: set[str]) -> list[str]:
        """Common causes: of the service, of each service that all its members need locally, and a shared disk."""
        found: list[str] = []
        seen.add(placement.name)
        for need in placement.needs:
            mine = need.alive == "local" and not need.soft and need.target not in seen
            if mine and self._on[placement.name] <= self._on.get(need.target, frozenset()):
                found += self._common_causes(self.cloud.services[need.target], seen)
        loc = ("services", placement.name)
        if len(placement.hosts) > 1:
            found.append(
                self._part(Part(f"all of {placement.name} at once", "group", placement.name, loc, of="daemon"))
            )
        if placement.strategy.disk and placement.options.get("disk") == "shared":
            found.append(self._part(Part(f"shared disk of {placement.name}", "disk", "", loc)))
        return found

    def _part(self, part: Part) -> str:
        self._parts.setdefault(part.name, part)
        return part.name

    def _gate(self, name: str, kind: GateKind, inputs: Sequence[str]) -> str:
        if name not in self._gates:
            self._gates[name] = Gate(kind, tuple(dict.fromkeys(inputs)))
        return name

    def _atleast(self, name: str, least: int, inputs: Sequence[str]) -> str:
        if name not in self._gates:
            # With fewer inputs than `least`, the gate can never fail.
            possible = least <= len(inputs)
            self._gates[name] = Gate("atleast", tuple(inputs), least) if possible else Gate("constant")
        return name

    def _order(self, parts: Mapping[str, Part]) -> list[str]:
        """A variable order that minimizes the state which the BDD carries between levels.

        Controller hosts and their shared parts come first, since all services meet there. Their daemons follow service
        by service, with local dependencies just before the services that need them: the BDD then tracks for each
        controller whether it is up, and later whether that dependency is too, never both. The other hosts go site by
        site and host by host, so that only the number of failures so far is carried.
        """
        on: dict[str, list[str]] = {}
        for name, part in parts.items():
            if part.host:
                on.setdefault(part.host, []).append(name)
        services = {name: number for number, name in enumerate(sorted(self.cloud.services, key=self._locality))}

        def hosts_part_first(name: str) -> tuple[bool, int]:
            return parts[name].kind != "host", services.get(parts[name].loc[-1], -1)

        found: dict[str, None] = {}
        later: list[str] = []
        for host in sorted(self.cloud.hosts, key=lambda host: (_rank(host), self._sites[host.name], host.index)):
            if own := sorted(on.get(host.name, ()), key=hosts_part_first):
                found.update(dict.fromkeys(self._below(self._site(host))[1]))
                if "control" in host.roles:
                    later += own[1:] if parts[own[0]].kind == "host" else own
                    found.update(dict.fromkeys(own[:1]) if parts[own[0]].kind == "host" else {})
                else:
                    if later:
                        found.update(dict.fromkeys(sorted(later, key=hosts_part_first)))
                        later.clear()
                    found.update(dict.fromkeys(own))
        found.update(dict.fromkeys(sorted(later, key=hosts_part_first)))
        return [*(name for name in found if name in parts), *(name for name in parts if name not in found)]

    def _locality(self, service: str) -> int:
        """2 if the service has a local need, 1 if it is the target of one, otherwise 0."""
        if any(need.alive == "local" and not need.soft for need in self.cloud.services[service].needs):
            return 2
        return int(service in self._needed_locally)

    def _below(self, top: str) -> tuple[dict[str, Gate], dict[str, Part]]:
        """The gates and parts below a gate, in depth-first order."""
        gates: dict[str, Gate] = {}
        parts: dict[str, Part] = {}
        pending = [top]
        while pending:
            name = pending.pop()
            if name in self._parts:
                parts.setdefault(name, self._parts[name])
            elif name not in gates:
                gates[name] = self._gates[name]
                pending.extend(reversed(gates[name].inputs))
        return gates, parts


def _rank(host: Host) -> tuple[int, str]:
    """Controllers, then those of one cell after another, then all other hosts."""
    return (0, "") if "control" in host.roles else (1, host.cell or "") if "cell" in host.roles else (2, "")


def _roles(host: Host) -> str:
    return f"{' and '.join(sorted(host.roles))} hosts"


def _site(host: Host) -> str:
    """A key that is equal for hosts with the same shared parts. The most widely shared come first, for sorting."""
    shared = (" ".join(sorted(host.feeds)), host.rack or "", " ".join(sorted(host.switches)), _roles(host))
    return ", ".join(each for each in shared if each)
