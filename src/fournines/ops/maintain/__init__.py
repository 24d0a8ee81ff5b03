"""Maintenance mode: drains a host before work on its hardware or software, and restores it afterwards.

A duty is one kind of work that a host does: guests, routers, Ceph replicas, the VIP. Each is one module of this
package, and knows how to drain that work without a failed request and how to restore it. Duties declare their drain
order; restoring runs in reverse.

The maintenance state is stored in the cloud itself. Each duty sets a mark in its own service (a disabled reason in
Nova, a flag in Ceph), so other operators see it and a killed run can resume. A duty sets its mark first and clears it
last.
"""

from __future__ import annotations

import sys
from abc import ABC, abstractmethod
from collections.abc import Mapping, Sequence
from functools import cache
from graphlib import TopologicalSorter
from typing import ClassVar, Final

from fournines.deploy.inspect import HostView
from fournines.model import cells
from fournines.model.cloud import Cloud
from fournines.ops.maintain.site import Site
from fournines.registry import instances
from fournines.services.instance_ha.onhost.instance_ha_rule import MAINTAINED

REASON: Final = MAINTAINED
"""The prefix of every mark that has a text."""

Views = Mapping[str, HostView]


class StillRunning(str):
    """A note about a guest that a shutdown of the host would kill."""

    __slots__ = ()


class Duty(ABC):
    """One kind of work that a host does. Instances are stateless."""

    name: ClassVar[str]
    after: ClassVar[tuple[str, ...]] = ()
    """Duties that are drained before this one and restored after it."""

    mark: ClassVar[tuple[str, str] | None] = None
    """(service, key) of the fact that names the drained hosts: a list, a mapping to texts that start with `REASON`, or
    null if unknown. None: the duty has no mark, and is restored along with the others."""

    @abstractmethod
    def hosts(self, cloud: Cloud) -> tuple[str, ...]:
        """The hosts that have this duty."""

    def possible(self, site: Site, host: str, views: Views) -> None:
        """Raises NinesError if the host cannot be drained now. Changes nothing."""
        return

    @abstractmethod
    def drain(self, site: Site, host: str) -> Sequence[str]:
        """Drain the host and wait until that is done. Idempotent. Raises NinesError.

        Returns notes for the operator about anything that remains on the host.
        """

    @abstractmethod
    def undrain(self, site: Site, host: str) -> None:
        """Restore the duty on a reachable host and wait until that is done. Idempotent. Raises NinesError."""


@cache
def catalogue() -> Mapping[str, Duty]:
    """Every duty of this folder by name, sorted. Raises TypeError when two modules claim one name."""
    return instances(sys.modules[__name__], Duty)


def duties(cloud: Cloud, host: str) -> tuple[Duty, ...]:
    """The host's duties, in drain order."""
    known = catalogue()
    sorter = TopologicalSorter({name: [each for each in duty.after if each in known] for name, duty in known.items()})
    return tuple(known[name] for name in sorter.static_order() if host in known[name].hosts(cloud))


def in_maintenance(cloud: Cloud, views: Views) -> dict[str, tuple[str, ...]]:
    """Host -> its drained duties according to the marks, in cloud file order. Pure."""
    found: dict[str, list[str]] = {host.name: [] for host in cloud.hosts}
    for name, duty in catalogue().items():
        for host in _marked(duty, views) or ():
            if host in found:
                found[host].append(name)
    return {host: tuple(names) for host, names in found.items() if names}


def lines(found: Mapping[str, Sequence[str]]) -> list[str]:
    """The result of `in_maintenance`, one line per host."""
    return [
        f"{host} is in maintenance ({', '.join(names)}): nines maintain {host} --done" for host, names in found.items()
    ]


def unknown(cloud: Cloud, views: Views) -> list[str]:
    """Duties whose marks could not be read from any host. Pure."""
    return [name for name, duty in catalogue().items() if duty.hosts(cloud) and _marked(duty, views) is None]


def _marked(duty: Duty, views: Views) -> frozenset[str] | None:
    """The hosts that carry this duty's mark in any cell; None if unknown."""
    if duty.mark is None:
        return frozenset()
    service, key = duty.mark
    reported: list[Mapping[str, str] | Sequence[str]] = [
        member.facts[key]
        for view in views.values()
        for name, member in view.services.items()
        if cells.service_of(name) in (service, f"{service}-cell") and member.facts and member.facts.get(key) is not None
    ]
    if not reported:
        return None
    return frozenset(
        host for each in reported for host in each if not isinstance(each, Mapping) or each[host].startswith(REASON)
    )
