"""Shared failure domains (racks, power feeds, switches), and the user-visible effect of a service outage."""

from __future__ import annotations

from collections.abc import Iterable, Mapping
from typing import Literal, NamedTuple

from fournines.design.predict.visible import hard_dependencies, offered
from fournines.model.cloud import Cloud, Host

Kind = Literal["rack", "feed", "switch"]
KEYS: Mapping[Kind, str] = {"rack": "rack", "feed": "feeds", "switch": "switches"}
"""The cloud-file key under a host for each kind."""


class Part(NamedTuple):
    """A component outside the hosts whose failure takes hosts down."""

    kind: Kind
    name: str

    def __str__(self) -> str:
        return f"{self.kind} {self.name}"


def hosts_by_dependency(hosts: Iterable[Host]) -> Mapping[Part, list[Host]]:
    """Part -> the hosts that fail with it: those in the rack, or with no other feed or switch."""
    found: dict[Part, list[Host]] = {}
    for host in hosts:
        for part in single_dependencies(host):
            found.setdefault(part, []).append(host)
    return found


def single_dependencies(host: Host) -> Iterable[Part]:
    """The host's rack, and its feed or switch if it has only one."""
    if host.rack is not None:
        yield Part("rack", host.rack)
    if len(host.feeds) == 1:
        yield Part("feed", host.feeds[0])
    if len(host.switches) == 1:
        yield Part("switch", host.switches[0])


def affected(cloud: Cloud, services: Iterable[str]) -> tuple[str, ...]:
    """Labels of the user-visible services that are down while these services are, in display order."""
    down = set(services)
    return tuple(
        each.title
        for each in offered(cloud)
        if not down.isdisjoint(hard_dependencies(cloud, each.needs, changes=each.changes))
    )
