"""Single points of failure of the user-visible services: minimal cut sets of order 1."""

from __future__ import annotations

from collections.abc import Iterable, Mapping
from types import MappingProxyType
from typing import get_args

from fournines.design.checks import Check
from fournines.design.checks._formatting import listed
from fournines.design.checks.design import Design
from fournines.design.checks.finding import Code, Finding
from fournines.design.predict.parts import Kind, Part
from fournines.model.cloud import Cloud, Host, Role
from fournines.services.ceph import cluster as ceph


def _code(kind: str, title: str, why: str, fix: str) -> Code:
    return Code(f"SPOF-{kind}", "error", title, f"{why} {_DEFINITION}", fix)


_DEFINITION = (
    "It is a minimal cut set of order 1 in the fault tree derived from the services' dependencies: the service is down "
    "whenever this one component is, whatever else is redundant."
)

CODES: Mapping[Kind, Code] = MappingProxyType(
    {
        "host": _code(
            "HOST",
            "a host is a single point of failure",
            "A host fails about four times a year, including OS crashes (Dantas 2012), for minutes to days.",
            "Give its roles to one more host; quorum-based services need three.",
        ),
        "rack": _code(
            "RACK",
            "a rack is a single point of failure",
            "A whole rack can fail: a tripped breaker, a faulty power distribution unit (PDU), a human error.",
            "Spread the hosts of each role over racks; quorum-based services and data replicas need three.",
        ),
        "feed": _code(
            "FEED",
            "a power feed is a single point of failure",
            "Power feeds fail, and are switched off for maintenance.",
            "Give every rack a second feed (racks.NAME.feeds), and every host two power supplies.",
        ),
        "switch": _code(
            "SWITCH",
            "a switch is a single point of failure",
            "About 5 % of top-of-rack switches fail per year (Gill 2011), and all of them need firmware updates.",
            "Give every rack a second switch (racks.NAME.switches), and bond each host's links across both.",
        ),
        "disk": _code(
            "DISK",
            "a disk is a single point of failure",
            "About 1.6 % of disks fail per year (Backblaze 2024).",
            "Use the quorum strategy, in which each member has its own copy of the data.",
        ),
    }
)


class Spof(Check):
    name = "spof"
    codes = tuple(CODES.values())

    def check(self, design: Design) -> Iterable[Finding]:
        lost: dict[Part, list[str]] = {}
        for analysis in design.analyses.values():
            # A single guest always depends on its own host; that is not a design flaw.
            if analysis.visible.name == "guest":
                continue
            for name in analysis.structure.spofs:
                part = analysis.structure.parts[name]
                if part.kind in CODES:
                    lost.setdefault(part, []).append(analysis.visible.title)
        for part, services in lost.items():
            names = listed(services, most=len(services))
            text = f"{part.name} is a single point of failure: while it is down, clients lose {names}."
            fix = _spread_fix(design.cloud, part) or _ceph_fix(design.cloud, part)
            yield CODES[part.kind].found(part.name, text, part.loc, fix=fix)


def _ceph_fix(cloud: Cloud, part: Part) -> str:
    """The Ceph setting to change, if the part is a SPOF because of `min_size` or `failure_domain`; otherwise empty."""
    if not ceph.used(cloud):
        return ""
    options = ceph.options(cloud)
    stored = cloud.having("storage")
    holds = part.host in {host.name for host in stored} or (
        part.kind == "rack" and part.loc[-1] in {host.rack for host in stored}
    )
    racks = [host.rack for host in stored if host.rack]
    several = part.kind == "rack" and racks.count(part.loc[-1]) > 1 and len(set(racks)) >= options.size
    if several and options.failure_domain == "host":
        return "set services.ceph.failure_domain to rack: one rack may now hold several replicas of an object"
    if not holds or options.min_size < options.size:
        return ""
    if options.size == 2:
        return "set services.ceph.size to 3 and min_size to 2"
    return f"set services.ceph.min_size to {options.majority} of {options.size}: I/O now needs every replica"


def _spread_fix(cloud: Cloud, part: Part) -> str:
    """Which hosts to spread over which racks, if the part is a rack that holds all hosts of a role; otherwise empty."""
    racks = dict.fromkeys(host.rack for host in cloud.hosts if host.rack is not None)
    rack = part.loc[-1]
    confined: list[tuple[Role, tuple[Host, ...]]] = [
        (role, hosts)
        for role in get_args(Role)
        if part.kind == "rack" and len(hosts := cloud.having(role)) > 1 and {host.rack for host in hosts} == {rack}
    ]
    if not confined:
        return ""
    text = ", ".join(f"role {role} ({listed(host.name for host in hosts)})" for role, hosts in confined)
    others = [each for each in racks if each != rack]
    where = f"over {listed([rack, *others])}" if others else "over more racks, declared under `racks`"
    return f"spread the hosts of {text} {where}: hosts.{confined[0][1][-1].name}.rack"
