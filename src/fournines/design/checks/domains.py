"""Failure domains: whether they are declared, and whether availability zones are independent."""

from __future__ import annotations

from collections.abc import Iterable, Mapping

from fournines.design.checks import Check, Code, Design, Finding
from fournines.design.checks._formatting import listed, verb
from fournines.design.checks._parts import KEYS, Part, hosts_by_dependency
from fournines.model.cloud import Cloud, Host

UNKNOWN = Code(
    "DOMAIN-UNKNOWN",
    "warning",
    "failure domains are not declared",
    "Checks and predictions treat a host without rack, feeds and switches as failing independently of all others. "
    "Every real host has them, so single points of failure there go undetected and the prediction is optimistic. A "
    "rack or feed failure hits all its hosts at once, which defeats redundancy between them. In Gill et al. (2011), "
    "network redundancy masked only 40 % of the impact of failures.",
    "Declare `feeds`, `switches` and `racks`, and give each host its `rack`.",
)
ZONE = Code(
    "DOMAIN-ZONE",
    "warning",
    "availability zones share a feed or switch",
    "Users place two guests in different availability zones so that one survives any failure. If hosts in two zones "
    "depend on the same single feed or switch, they fail together, and so do both guests.",
    "Use separate feeds and switches for each zone, or give each host two of each.",
)


class Domains(Check):
    name = "domains"
    codes = (UNKNOWN, ZONE)

    def check(self, design: Design) -> Iterable[Finding]:
        yield from _unknown(design.cloud)
        yield from _zones(design.cloud)


def _unknown(cloud: Cloud) -> Iterable[Finding]:
    """Hosts that lack the same keys share one finding."""
    lacking: dict[tuple[str, ...], list[Host]] = {}
    for host in cloud.hosts:
        declared = {"rack": host.rack, "feeds": host.feeds, "switches": host.switches}
        if keys := tuple(key for key, value in declared.items() if not value):
            lacking.setdefault(keys, []).append(host)
    for keys, hosts in lacking.items():
        names = listed(host.name for host in hosts)
        yield UNKNOWN.found(
            names,
            f"{names} {verb(hosts, 'has', 'have')} no {' and no '.join(keys)}: "
            f"{verb(hosts, 'its', 'their')} failure domains are unknown, so single points of failure there go "
            "undetected and predictions are optimistic.",
            ("hosts", hosts[0].name, keys[0]),
            fix=_declare(keys, hosts[0].name),
        )


def _declare(keys: tuple[str, ...], host: str) -> str:
    if "rack" in keys:
        return f"declare `racks` with their `feeds` and `switches`, and set each host's rack: hosts.{host}.rack"
    return f"set {' and '.join(keys)} on each rack under `racks`, or on each host: hosts.{host}.{keys[0]}"


def _zones(cloud: Cloud) -> Iterable[Finding]:
    for part, hosts in hosts_by_dependency(cloud.having("compute")).items():
        zones = _by_zone(hosts)
        if len(zones) < 2:
            continue
        text = "; ".join(f"{zone}: {listed(host.name for host in each)}" for zone, each in zones.items())
        one = hosts[-1]
        yield ZONE.found(
            str(part),
            f"hosts in {len(zones)} availability zones depend on {part.kind} {part.name} alone ({text}): if it "
            "fails, guests in different zones go down together.",
            _zone_loc(one, part),
            fix=f"give each zone separate {KEYS[part.kind]}, or each host two: "
            f"hosts.{one.name}.{KEYS[part.kind]}, or the same key on its rack",
        )


def _by_zone(hosts: Iterable[Host]) -> Mapping[str, list[Host]]:
    found: dict[str, list[Host]] = {}
    for host in hosts:
        found.setdefault(host.zone, []).append(host)
    return found


def _zone_loc(host: Host, part: Part) -> tuple[str, ...]:
    """The key path of the host's feeds or switches: under its rack, if it has one."""
    key = KEYS[part.kind]
    return ("racks", host.rack, key) if host.rack else ("hosts", host.name, key)
