"""Quorum: the number of voters, and the failure domains that a majority of them shares.

Covers every service whose strategy needs a majority (`strategy.alive`). Services with the same voters share one
finding.
"""

from __future__ import annotations

from collections.abc import Iterable, Mapping, Sequence
from dataclasses import dataclass
from math import ceil

from fournines.design.checks import Check, Code, Design, Finding
from fournines.design.checks._formatting import listed, verb
from fournines.design.checks._parts import KEYS, Kind, Part, affected, hosts_by_dependency
from fournines.model.cloud import Host, Placement
from fournines.services import service_as
from fournines.services.protocols import Replicated

_MAX_VOTERS = 7
"""More voters than this slow every write and protect against no realistic failure."""

ONE = Code(
    "QUORUM-ONE",
    "error",
    "the quorum has only one voter",
    "A single voter has no standby, so every reboot is an outage. With the default rates of `nines predict`, a host's "
    "hardware fails once a year for 100 minutes and its OS three times for 15 minutes (Dantas 2012). That is 145 "
    "minutes a year, while 99.99 % allows 53. The host's disk holds the only copy of the data.",
    "Give the role to at least three hosts, in three racks. They keep quorum while any two are up.",
)
TWO = Code(
    "QUORUM-TWO",
    "error",
    "two voters tolerate no failure",
    "A majority of two is both, so losing either loses quorum: two voters fail twice as often as one, and there is no "
    "tie-breaker. Corosync with two nodes is configured to continue with one (two_node in votequorum(5)). Then only "
    "fencing prevents split-brain, and a link failure starts a fence race in which each node tries to fence the other.",
    "Give the role to a third host, however small, on another rack, feed and switch. Corosync and Galera also support "
    "a vote-only arbitrator (qnetd, garbd: `tie_breaker` under services.corosync and services.galera); RabbitMQ "
    "and etcd do not.",
)
EVEN = Code(
    "QUORUM-EVEN",
    "warning",
    "an even number of voters",
    "Four voters tolerate one failure, like three; six tolerate two, like five. The extra host is one more that can "
    "fail, and it allows an even split, for example when the link between two rooms breaks. Neither half then has "
    "quorum, although every host is healthy. The etcd FAQ recommends an odd number.",
    "Remove the role from one host, or give it to one more. Corosync and Galera also support a `tie_breaker`.",
)
MANY = Code(
    "QUORUM-MANY",
    "note",
    "more voters than necessary",
    "A write is acknowledged once a majority has it (in Galera, every member), so each extra voter adds latency and "
    "the slowest sets the pace. Seven voters tolerate three simultaneous failures, which come from a common cause (a "
    "rack, a feed, a human error) far more often than by chance. The etcd FAQ recommends at most seven.",
    "Give the role to three or five hosts, and use the others for roles that scale out.",
)
DOMAIN = Code(
    "QUORUM-DOMAIN",
    "error",
    "one failure domain can break quorum",
    "Voters protect each other only against independent failures. If so many share one rack, power feed or switch "
    "that the rest are not a majority, that single component stops the control plane or the storage, however many "
    "voters there are. About 5 % of top-of-rack switches fail per year (Gill et al. 2011), and a one-hour repair "
    "exceeds the 53 minutes a year that an SLO of 99.99 % allows.",
    "Spread the voters so that a majority survives the failure of any one rack, feed or switch: three racks, "
    "and two feeds and two switches for each host.",
)


_TWO_NODE = " Only Corosync continues with one node (two_node), and then only fencing prevents split-brain."


@dataclass(frozen=True)
class _Voters:
    """A set of voting hosts, and the services that they vote in."""

    hosts: tuple[Host, ...]
    services: tuple[str, ...]
    roles: tuple[str, ...]
    """The roles that make a host a voter, up to the service's maximum."""

    @property
    def majority(self) -> int:
        return len(self.hosts) // 2 + 1

    @property
    def names(self) -> str:
        return listed(host.name for host in self.hosts)

    @property
    def role(self) -> str:
        return f"the {' or '.join(self.roles)} role"


class Quorum(Check):
    name = "quorum"
    codes = (ONE, TWO, EVEN, MANY, DOMAIN)

    def check(self, design: Design) -> Iterable[Finding]:
        groups = _groups(design)
        for voters in groups:
            yield from _number(design, voters)
        yield from _domains(design, groups)


def _roles(design: Design, name: str) -> Sequence[str]:
    chosen = design.cloud.services[name].options.get("role")
    return (str(chosen),) if chosen else design.services[name].roles


def _groups(design: Design) -> Sequence[_Voters]:
    """The quorum-based services, grouped by their voters."""
    groups: dict[tuple[str, ...], list[str]] = {}
    for name, placement in sorted(design.cloud.services.items()):
        if placement.strategy.alive == "majority" and placement.hosts:
            groups.setdefault(tuple(host.name for host in _voters(design, placement)), []).append(name)
    return [
        _Voters(
            hosts=_voters(design, design.cloud.services[services[0]]),
            services=tuple(services),
            roles=tuple(dict.fromkeys(role for name in services for role in _roles(design, name))),
        )
        for services in groups.values()
    ]


def _voters(design: Design, placement: Placement) -> tuple[Host, ...]:
    electorate = design.cloud.services[service_as(design.cloud, placement.name, Replicated).voters or placement.name]
    return (*electorate.hosts, electorate.tie_breaker) if electorate.tie_breaker else electorate.hosts


def _number(design: Design, voters: _Voters) -> Iterable[Finding]:
    hosts, number = voters.hosts, len(voters.hosts)
    services = listed(voters.services, most=8)
    loc = ("hosts", hosts[-1].name, "roles")
    if number == 1:
        yield ONE.found(
            services,
            f"{hosts[0].name} is the only voter of {services}: while it is down, {_impact(design, voters.services)}.",
            loc,
            fix=_add_voters_fix(design, voters),
        )
    elif number == 2 and {*voters.services} <= {"corosync", "pacemaker"} and all(host.bmc for host in hosts):
        yield TWO.found(
            services,
            f"{services} have two voters, {voters.names}, and no tie-breaker. One continues alone after fencing the "
            f"other. In a partition the active one wins by a delay of {design.timers.fence_delay} s, even if its own "
            "network has failed. After a blackout both must return.",
            loc,
            fix="set services.corosync.tie_breaker to a third host, in another rack",
            severity="warning",
        )
    elif number == 2:
        yield TWO.found(
            services,
            f"{services} {verb(voters.services, 'has', 'have')} two voters, {voters.names}, and no tie-breaker: "
            "if either fails, quorum is lost and "
            f"{_impact(design, voters.services)}.{_TWO_NODE if 'corosync' in voters.services else ''}",
            loc,
            fix=_add_voters_fix(design, voters),
        )
    elif number % 2 == 0:
        yield EVEN.found(
            services,
            f"{services} {verb(voters.services, 'has', 'have')} {number} voters, {voters.names}: "
            f"that tolerates no more failures than {number - 1} ({(number - 1) // 2}), and in a split into halves of "
            f"{number // 2} neither has quorum, so {_impact(design, voters.services)}.",
            loc,
            fix=f"remove {voters.role} from one of {voters.names} (hosts.{hosts[-1].name}.roles), or add one more",
        )
    if number > _MAX_VOTERS:
        yield MANY.found(
            services,
            f"{number} voters, {voters.names}, replicate each write of {services}: clients wait for at least "
            f"{voters.majority} of them, and more than three do not fail at once by chance.",
            loc,
            fix=f"limit {voters.role} to three or five hosts",
        )


def _add_voters_fix(design: Design, voters: _Voters) -> str:
    """The fix that brings the voters to three. With an even number of hosts in the role, one of them may not vote."""
    having = sum(1 for host in design.cloud.hosts if not host.roles.isdisjoint(voters.roles))
    having = len(voters.hosts) if "cell" in voters.roles else having
    lacking = max(1, 3 - having)
    return f"give {voters.role} to {lacking} more host{'s' if lacking > 1 else ''} under `hosts`, in other racks"


def _domains(design: Design, groups: Iterable[_Voters]) -> Iterable[Finding]:
    """One finding for each rack, feed or switch whose failure breaks a quorum."""
    found: dict[Part, list[tuple[_Voters, list[Host]]]] = {}
    for voters in groups:
        for part, behind in hosts_by_dependency(voters.hosts).items():
            # A single host that breaks quorum is reported by `_number`.
            if len(behind) > 1 and len(voters.hosts) - len(behind) < voters.majority:
                found.setdefault(part, []).append((voters, behind))
    for part, broken in found.items():
        text = "; ".join(
            f"{listed(host.name for host in behind)}, {_share(len(behind), len(voters.hosts))} voters of "
            f"{listed(voters.services, most=8)}"
            for voters, behind in broken
        )
        first = broken[0][1][0]
        yield DOMAIN.found(
            str(part),
            f"{_DEPENDS_ON[part.kind]} {part.name}: {text}. If it fails, quorum is lost.",
            ("hosts", first.name, KEYS[part.kind]),
            fix="; ".join(_spread_fix(design, part, voters) for voters, _ in broken),
        )


def _share(some: int, of: int) -> str:
    return f"all {of}" if some == of else f"{some} of the {of}"


_DEPENDS_ON: Mapping[Kind, str] = {
    "rack": "in rack",
    "feed": "powered only by feed",
    "switch": "connected only to switch",
}


def _spread_fix(design: Design, part: Part, voters: _Voters) -> str:
    if part.kind != "rack":
        key = KEYS[part.kind]
        return f"give {voters.names} two {key} each, under `racks` or as hosts.{voters.hosts[0].name}.{key}"
    most = max(1, (len(voters.hosts) - 1) // 2)
    racks = max(3, ceil(len(voters.hosts) / most))
    used = {host.rack for host in design.cloud.hosts if host.rack is not None}
    few = f" (only {len(used)} in use: declare more under `racks`)" if len(used) < racks else ""
    return f"spread {voters.names} over {racks} racks or more, at most {most} in each{few}"


def _impact(design: Design, services: Sequence[str]) -> str:
    """The end of a sentence on the client impact while these services are down."""
    labels = affected(design.cloud, services)
    return f"clients lose {listed(labels)}" if labels else f"{listed(services)} stop"
