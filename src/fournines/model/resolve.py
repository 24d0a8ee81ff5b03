"""Builds a Cloud from a Spec and the service catalogue."""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from dataclasses import replace
from graphlib import CycleError, TopologicalSorter
from ipaddress import IPv4Address
from pathlib import Path

from pydantic import ValidationError

from fournines.errors import SpecError
from fournines.model.cloud import Bmc, Cloud, Disk, Host, Load, Network, Placement, Public, Ssh
from fournines.model.offers import (
    Offer,
    Offers,
    check_cloud,
    check_services,
    choose_strategy,
    missing_role_message,
    missing_roles,
    read_options,
)
from fournines.model.ports import Port
from fournines.model.profile import profile_of
from fournines.model.spec import Disk as DiskSpec
from fournines.model.spec import Host as HostSpec
from fournines.model.spec import ServiceChoice, Spec, load_spec
from fournines.model.spec.document import Mapping as Document
from fournines.model.spec.model import SshProvider
from fournines.model.spec.problems import Problem, spec_error
from fournines.model.timers import Timers

FIRST_BMC_PORT = 7000
"""A lab host's BMC listens on this plus the host's index."""
LAB_DISK_GIGABYTES = 8
LAB_DISKS = "/srv/disks"
"""Folder of a lab host's disks. They are files, because a lab must work without loop devices."""


def load(path: Path, offers: Offers) -> Cloud:
    """Read a cloud file and resolve it.

    Raises SpecError with one `file:line:column: text` line for each problem, including problems with services.
    """
    return load_with_places(path, offers)[0]


def load_with_places(path: Path, offers: Offers, changes: Sequence[str] = ()) -> tuple[Cloud, Document]:
    """Like `load`, but also returns the document with its positions. `changes` are `--set` overrides (`spec.edits`)."""
    read: list[Document] = []

    def further(root: Document) -> Iterator[Problem]:
        read.append(root)
        yield from check_services(root, offers)

    cloud = resolve(load_spec(path, further, changes), offers)
    if problems := list(check_cloud(read[0], cloud, offers)):
        raise spec_error(path, problems)
    return cloud, read[0]


def resolve(spec: Spec, offers: Offers) -> Cloud:
    """The cloud that a valid spec describes.

    Raises SpecError for unknown or unplaceable services and dependency cycles. Only `load` reports file positions.
    """
    networks = {
        str(name): Network(
            name, network.cidr, network.vip, spec.gateway(name), network.mtu, network.trunk, network.floating
        )
        for name, network in spec.networks.items()
    }
    hosts = tuple(
        _host(spec, name, index, networks["management"].gateway) for index, name in enumerate(spec.hosts, start=1)
    )
    return Cloud(
        name=spec.name,
        region=spec.region,
        cell=spec.cell,
        # Rounded: 99.99 / 100 is not 0.9999 in binary.
        sla=round(spec.sla / 100, 12),
        provider=spec.provider.kind,
        networks=networks,
        hosts=hosts,
        services=_services(spec, offers, hosts),
        load=Load(**spec.load.model_dump()),
        rates=spec.rates.model_dump(exclude_none=True),
        accept=dict(spec.accept),
        own_timers=_timers(spec),
        open_ports=_open_ports(spec),
        public=_public(spec),
        ntp=spec.site.ntp,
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


def _timers(spec: Spec) -> Timers | None:
    defaults = profile_of(spec.provider.kind).timers
    try:
        return own if (own := defaults.but(spec.timers)) is not defaults else None
    except ValidationError as error:
        lines = (f"timers.{'.'.join(map(str, each['loc']))}: {each['msg']}" for each in error.errors())
        raise SpecError("\n".join(lines), code="FILE-BAD-VALUE") from None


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
        disks=tuple(
            _lab_disk(name, disk, spec.hosts[name].disks[disk])
            if spec.provider.kind == "lab"
            else _real_disk(disk, spec.hosts[name].disks[disk])
            for disk in sorted(host.disks)
        ),
        cores=host.cores,
        memory_gigabytes=host.memory_gigabytes,
        container=spec.provider.kind == "lab",
    )


def _lab_disk(host: str, name: str, disk: DiskSpec) -> Disk:
    path = f"{LAB_DISKS}/{name}"
    db = f"{path}.db" if disk.db_gigabytes else None
    size = (disk.gigabytes or LAB_DISK_GIGABYTES) << 30
    return Disk(name, path, f"{host}-{name}", db, size, disk.db_gigabytes << 30 if db else None, size=size)


def _real_disk(name: str, disk: DiskSpec) -> Disk:
    assert disk.device is not None  # noqa: S101 - guaranteed by spec/checks.py
    return Disk(name, disk.device, disk.serial, disk.db, size=disk.gigabytes * 10**9 if disk.gigabytes else None)


def _bmc(spec: Spec, host: HostSpec, name: str, index: int, gateway: IPv4Address | None) -> Bmc | None:
    if spec.provider.kind == "lab":
        return Bmc(str(gateway), FIRST_BMC_PORT + index, f"/redfish/v1/Systems/{name}", "nines", None)
    if host.bmc is None:
        return None
    bmc = host.bmc
    password = _home(bmc.password_file)
    return Bmc(bmc.address, bmc.port, bmc.system, bmc.username, password, bmc.feeds, bmc.switches, bmc.verify)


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


def _services(spec: Spec, offers: Offers, hosts: tuple[Host, ...]) -> dict[str, Placement]:
    for name in spec.services:
        if name not in offers:
            message = f"services: unknown service {name}; choose from {', '.join(offers)}"
            raise SpecError(message, code="FILE-UNKNOWN-NAME")
    roles = {str(role) for host in hosts for role in host.roles}
    chosen = {name: choice.strategy for name, choice in spec.services.items()}
    for role, names in missing_roles(offers, roles, chosen).items():
        raise SpecError(missing_role_message(role, names), code="FILE-MISSING-ROLE")
    placed = {
        name: placement
        for name, offer in sorted(offers.items())
        if (offer.by_default or name in spec.services)
        and (profile_of(spec.provider.kind).resource_patches or not offer.resource_patch)
        and (placement := _place(offer, spec.services.get(name, ServiceChoice()), hosts))
    }
    placed = {
        name: replace(
            placement, needs=tuple(need for need in placement.needs if need.target in placed or not need.optional)
        )
        for name, placement in placed.items()
    }
    for name, placement in placed.items():
        for need in placement.needs:
            if need.target not in placed and not need.soft:
                message = f"{name} needs {need.target}, which this cloud does not have"
                raise SpecError(message, code="FILE-SERVICE-DEPENDENCY")
    order = {
        name: [need.target for need in placement.needs if need.orders and need.target in placed]
        for name, placement in placed.items()
    }
    try:
        return {name: placed[name] for name in TopologicalSorter(order).static_order()}
    except CycleError as error:
        cycle: list[str] = error.args[1]
        raise SpecError(f"service dependency cycle: {' <- '.join(cycle)}", code="FILE-SERVICE-DEPENDENCY") from None


def _place(offer: Offer, choice: ServiceChoice, hosts: tuple[Host, ...]) -> Placement | None:
    """Place the service on the hosts with its roles; None if there are none."""
    strategy = choose_strategy(offer, choice.strategy)
    try:
        options = read_options(offer, choice.options).model_dump()
    except ValidationError as error:
        lines = (f"services.{'.'.join(map(str, (offer.name, *each['loc'])))}: {each['msg']}" for each in error.errors())
        raise SpecError("\n".join(lines), code="FILE-BAD-VALUE") from None
    if strategy.supervisor == "elsewhere":
        return Placement(offer.name, strategy, hosts=(), needs=(), endpoints=(), options=options, built=False)
    members = offer.placed(hosts)
    if not members:
        return None
    members = _spread_over_racks(members, offer.at_most, odd=strategy.alive == "majority")
    failover = strategy.failover or offer.failover
    named = options.get("tie_breaker")
    tie_breaker = next((host for host in hosts if host.name == named), None)
    built = strategy in offer.strategies and named is None
    return Placement(offer.name, strategy, members, offer.needs, offer.endpoints, options, failover, built, tie_breaker)


def _spread_over_racks(hosts: tuple[Host, ...], limit: int | None, *, odd: bool) -> tuple[Host, ...]:
    """At most `limit` hosts, spread over as many racks as possible, in their original order. `odd` rounds down to
    an odd number: an even quorum tolerates no more failures."""
    if limit is None:
        return hosts
    number = min(limit, len(hosts))
    if odd and number % 2 == 0:
        number -= 1
    taken: dict[str | None, int] = {}
    turns: list[tuple[int, int]] = []
    for position, host in enumerate(hosts):
        turns.append((taken.get(host.rack, 0), position))
        taken[host.rack] = taken.get(host.rack, 0) + 1
    chosen = sorted(position for _, position in sorted(turns)[:number])
    return tuple(hosts[position] for position in chosen)
