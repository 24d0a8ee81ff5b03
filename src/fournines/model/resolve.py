"""Builds a Cloud from a Spec and the service catalogue."""

from __future__ import annotations

import math
from collections.abc import Iterator, Sequence
from dataclasses import replace
from functools import cache, partial
from ipaddress import IPv4Address
from pathlib import Path

from pydantic import ValidationError

from fournines.errors import SpecError
from fournines.model import regions, resolve_networks, standby
from fournines.model.budgets import LETTERS
from fournines.model.cloud import Bmc, Cloud, Host, Load, Placement, Public, Ssh
from fournines.model.disks import LAB_DISK_GIGABYTES as LAB_DISK_GIGABYTES
from fournines.model.disks import LAB_DISKS as LAB_DISKS
from fournines.model.disks import resolve_disks
from fournines.model.offers import (
    check_cloud,
    check_placements,
    check_services,
)
from fournines.model.placement import internal_tls, place_services
from fournines.model.ports import Port
from fournines.model.profile import profile_of
from fournines.model.protocols import Scheduled
from fournines.model.service import Catalogue
from fournines.model.site import PackageSource, Release
from fournines.model.spec import Host as HostSpec
from fournines.model.spec import Spec, load_spec
from fournines.model.spec.document import Mapping as Document
from fournines.model.spec.model import SshProvider
from fournines.model.spec.problems import Problem, spec_error
from fournines.model.timers import Timers

FIRST_BMC_PORT = 7000
"""A lab host's BMC listens on this plus the host's index."""


def load(path: Path, offers: Catalogue) -> Cloud:
    """Read a cloud file and resolve it.

    Raises SpecError with one `file:line:column: text` line for each problem, including problems with services.
    """
    return load_with_places(path, offers)[0]


def load_with_places(path: Path, offers: Catalogue, changes: Sequence[str] = ()) -> tuple[Cloud, Document]:
    """Like `load`, but also returns the document with its positions. `changes` are `--set` overrides (`spec.edits`)."""
    spec, root = _read(path, offers, changes)
    read, resolved = cache(partial(_read_spec, offers)), partial(resolve, offers=offers)
    cloud = regions.linked(resolved(spec), path, root, lambda other: resolved(read(other)))
    if problems := list(check_cloud(root, cloud, offers)):
        raise spec_error(path, problems)
    shared = [name for name, service in offers.items() if Scheduled.of(service).shared]
    arranged = standby.arrangements(cloud, spec, path, root, shared=shared, read=read, resolve=resolved)
    # Also the cloud after a promotion: that is no time to learn of an error.
    for each in arranged:
        if problems := list(check_placements(root, each, offers)):
            raise spec_error(path, problems)
    return replace(arranged[0] if arranged else cloud, source=path.read_bytes()), root


def _read_spec(offers: Catalogue, path: Path) -> Spec:
    return _read(path, offers)[0]


def _read(path: Path, offers: Catalogue, changes: Sequence[str] = ()) -> tuple[Spec, Document]:
    read: list[Document] = []

    def further(root: Document) -> Iterator[Problem]:
        read.append(root)
        yield from check_services(root, offers)

    return load_spec(path, further, changes), read[0]


def resolve(spec: Spec, offers: Catalogue) -> Cloud:
    """The cloud that a valid spec describes.

    Raises SpecError for unknown or unplaceable services and dependency cycles. Only `load` reports file positions.
    """
    networks = resolve_networks.networks(spec)
    hosts = tuple(
        _host(spec, name, index, networks["management"].gateway) for index, name in enumerate(spec.hosts, start=1)
    )
    services = place_services(spec, offers, hosts)
    release = Release(**spec.site.openstack.model_dump()) if spec.site.openstack else None
    return Cloud(
        name=spec.name,
        region=spec.region,
        regions=dict(spec.identity.shared_with),
        cell=spec.cell,
        cells={name: cell.id for name, cell in sorted(spec.cells.items(), key=lambda each: each[1].id)},
        # Rounded: 99.99 / 100 is not 0.9999 in binary.
        sla=round(spec.sla / 100, 12),
        provider=spec.provider.kind,
        networks=networks,
        hosts=hosts,
        services=services,
        load=Load(**spec.load.model_dump()),
        rates=spec.rates.model_dump(exclude_none=True),
        accept=dict(spec.accept),
        budgets={LETTERS[name]: dict(seconds) for name, seconds in spec.budgets.items()},
        own_timers=_timers(spec, services.get("corosync")),
        open_ports=_open_ports(spec),
        ssh_sources=spec.provider.sources if isinstance(spec.provider, SshProvider) else (),
        public=_public(spec),
        internal_name=spec.internal.name if spec.internal else None,
        internal_tls=internal_tls(spec),
        ntp=spec.site.ntp,
        package_source=PackageSource(spec.site.proxy, spec.site.mirror, spec.site.security_mirror, release),
        public_vips=resolve_networks.public_vips(spec),
        physical_networks=resolve_networks.physical_networks(spec),
        provider_networks=resolve_networks.provider_networks(spec),
    )


def _public(spec: Spec) -> Public | None:
    if spec.public is None:
        return None
    own = spec.public.certificate
    return Public(spec.public.name, _home(own) if own else None)


def _open_ports(spec: Spec) -> tuple[Port, ...]:
    if not isinstance(spec.provider, SshProvider):
        return ()
    opened = spec.provider.open
    return (
        *(Port(number, reach="routed") for number in opened.tcp),
        *(Port(number, "udp", "routed") for number in opened.udp),
    )


def _timers(spec: Spec, corosync: Placement | None) -> Timers | None:
    defaults = profile_of(spec.provider.kind).timers
    try:
        own = defaults.configured(spec.timers)
    except ValidationError as error:
        lines = (f"timers.{'.'.join(map(str, each['loc']))}: {each['msg']}" for each in error.errors())
        raise SpecError("\n".join(lines), code="FILE-BAD-VALUE") from None
    own = with_membership(own, corosync)
    return None if own is defaults else own


def with_membership(own: Timers, corosync: Placement | None) -> Timers:
    """The timers with defaults for `fence_delay` and `qdevice_timeout`. Each is 0 where it does not apply, so that no
    bound counts it."""
    delay = timeout = 0
    if corosync and corosync.tie_breaker:
        timeout = max(2, own.qdevice_timeout or math.ceil(2 * own.corosync_token))
    elif corosync and len(corosync.hosts) == 2:
        delay = own.fence_delay or round(1.2 * own.fence + 3)
    if (delay, timeout) == (own.fence_delay, own.qdevice_timeout):
        return own
    return own.but({"fence_delay": delay, "qdevice_timeout": timeout})


def _host(spec: Spec, name: str, index: int, gateway: IPv4Address | None) -> Host:
    host = spec.hosts[name]
    rack = spec.racks[host.rack] if host.rack else None
    return Host(
        name=name,
        index=index,
        roles=frozenset(host.roles),
        rack=host.rack,
        zone=rack.zone if rack else "nova",
        feeds=host.feeds if host.feeds is not None else rack.feeds if rack else (),
        switches=host.switches if host.switches is not None else rack.switches if rack else (),
        addresses={str(network): address for network, address in host.networks.items()},
        bmc=_bmc(spec, host, name, index, gateway),
        ssh=_ssh(spec.provider, host) if isinstance(spec.provider, SshProvider) else None,
        disks=resolve_disks(name, host.disks, lab=spec.provider.kind == "lab"),
        domain=host.domain or spec.site.domain,
        cell=host.cell if host.cell in spec.cells else None,
        cores=host.cores,
        memory_gigabytes=host.memory_gigabytes,
        container=spec.provider.kind == "lab",
    )


def _bmc(spec: Spec, host: HostSpec, name: str, index: int, gateway: IPv4Address | None) -> Bmc | None:
    if spec.provider.kind == "lab":
        return Bmc(str(gateway), FIRST_BMC_PORT + index, f"/redfish/v1/Systems/{name}", "nines", None)
    if host.bmc is None:
        return None
    return replace(Bmc(**host.bmc.model_dump()), password_file=_home(host.bmc.password_file))


def _ssh(provider: SshProvider, host: HostSpec) -> Ssh:
    own = host.ssh
    key = own.key if own and own.key else provider.key
    return Ssh(
        address=own.address if own and own.address else str(host.networks["management"]),
        port=own.port if own and own.port else provider.port,
        user=own.user if own and own.user else provider.user,
        key=_home(key) if key else None,
    )


def _home(path: str) -> str:
    try:
        return str(Path(path).expanduser())
    except RuntimeError:
        message = f"{path}: cannot determine the home directory; use an absolute path"
        raise SpecError(message, code="FILE-BAD-VALUE") from None
