"""The catalogue of all services, and their objects in one cloud.

A service declares, as plain data, everything needed to deploy, check, predict and drill it. To add one, define a
subclass of `Service` in a module of this package or of a family's folder: `catalogue()` finds it, and no list is
edited. `memcached/service.py` is a small example; see also docs/internals/extending.md.
"""

from __future__ import annotations

import sys
from collections.abc import Collection, Mapping, Sequence
from dataclasses import dataclass
from functools import cache
from types import MappingProxyType
from typing import Any, TypeVar

from fournines.model.cells import cell_of, name_in, service_of
from fournines.model.cloud import Cloud
from fournines.model.derived import per_cloud
from fournines.model.protocols import PerCell
from fournines.model.protocols import Upgrade as Upgrade
from fournines.model.service import Capability
from fournines.model.service import Options as Options
from fournines.model.service import Service as Service
from fournines.model.steps import Command
from fournines.registry import instances

P = TypeVar("P", bound=Capability)


class VoterOptions(Options):
    """Options of a quorum-based service that can have an arbitrator."""

    tie_breaker: str | None = None
    """A further host that only votes: it runs Corosync's qnetd, or Galera's garbd."""


FactsByHost = Mapping[str, Mapping[str, Any]]
"""Host -> the output of `Monitored.facts` there; empty for a member that did not respond."""


@dataclass(frozen=True, slots=True)
class StatusLine:
    """A line of `nines status`."""

    text: str
    trouble: bool = False
    """A problem rather than information: `nines status` exits 1."""
    code: str = ""
    """See `fournines.codes`."""
    subject: str = ""
    """Tells problems with one code apart, such as the name of a Ceph health check; by default the service."""
    hosts: tuple[str, ...] = ()
    """The hosts that have the problem; by default those that the text names."""


@dataclass(frozen=True, slots=True)
class Certificate:
    """A certificate, issued by the cloud's CA, that a daemon on one host presents to clients, peers or servers."""

    name: str
    """Its name in the vault. Several hosts may share one certificate."""
    addresses: tuple[str, ...]
    """Subject alternative names: DNS names and IP addresses."""
    path: str
    """The PEM file on the host, with chain and key."""
    port: int | None
    """A port on the first of `addresses` that presents it by implicit TLS. None for a client certificate."""
    node: bool = False
    """Issued by the node CA, which only `tls.NODES_FILE` has. Required on hosts that are not controllers."""
    renewed: bool = True
    """The host switches to its successors; see `tls.RenewedFile`. False for a daemon that only a restart gives a new
    one: it lasts as long as the CA, so that nothing restarts unattended."""
    refuses_expired: bool = False
    """The daemon's reload fails if it has expired."""


@dataclass(frozen=True, slots=True)
class SplitBrainCheck:
    """A split-brain check: a write sent directly to one member, which must reject it while it is in a minority.

    The command finishes within 5 s, accumulates no data, and prints JSON: `accepted` (true, false, or null if the
    write could not be attempted) and `seen` (a short description of the response).
    """

    command: Command
    after_s: float = 0
    """Seconds for which an isolated member may still accept the write, until its failure detection expires."""


class _Catalogue(dict[str, Service]):
    def __missing__(self, key: str) -> Service:
        service, cell = self.get(service_of(key)), cell_of(key)
        if not isinstance(service, PerCell) or not service.per_cell or not cell:
            raise KeyError(key)
        return service.in_cell(cell)


@cache
def catalogue() -> Mapping[str, Service]:
    """Every definition by name, sorted. Raises TypeError when two modules define the same name.

    Indexing also finds the copy for a cell, such as `galera.cell2`. Iteration, `in` and `get` do not.
    """
    return MappingProxyType(_Catalogue(instances(sys.modules[__name__], Service)))


@per_cloud
def services_in(cloud: Cloud) -> Mapping[str, Service]:
    """The object of each placement, in deployment order."""
    known = catalogue()
    return {name: known[name].bind(each) for name, each in cloud.services.items() if service_of(name) in known}


def service_as(cloud: Cloud, name: str, protocol: type[P]) -> P:
    """That placement's object, or the protocol's defaults for it."""
    return protocol.of(services_in(cloud)[name])


@per_cloud
def implementing(cloud: Cloud, protocol: type[P]) -> Sequence[P]:
    """The cloud's services that have the protocol, in deployment order."""
    return [each for each in services_in(cloud).values() if isinstance(each, protocol)]


@cache
def daemons(*cells: str) -> Mapping[str, tuple[Service, str]]:
    """Daemon name -> (service, unit). A daemon's name is its unit without `.service` and `@*`; a service's name
    stands for its main daemon. Those of these cells are named like `mariadb.cell2`."""
    every = catalogue().values()
    found = _daemons([each for each in every if each.roles != ("cell",)])
    for cell in cells:
        found |= _daemons([each.in_cell(cell) for each in map(PerCell.of, every) if each.per_cell])
    return found


def _daemons(found: Collection[Service]) -> dict[str, tuple[Service, str]]:
    # Imported here, since that module imports this one.
    from fournines.services.protocols import Supervised

    every = [(it, unit) for it in found for unit in it.log_units if unit not in Supervised.of(it).jobs]
    main = {service.name: (service, service.log_units[0]) for service in found if service.log_units}
    return {name_in(unit.removesuffix(".service").removesuffix("@*"), it.cell): (it, unit) for it, unit in every} | main
