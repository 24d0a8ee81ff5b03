"""Capacity before and after a loss, and when one cell or region is no longer enough."""

from __future__ import annotations

from collections import Counter
from collections.abc import Iterable, Iterator, Sequence
from typing import NamedTuple

from fournines.design.checks import Design
from fournines.design.checks.ceph import NEARFULL, room
from fournines.design.checks.serving import (
    AGENT_QUEUES,
    MAX_QUEUES,
    quorum_queues,
)
from fournines.design.document.blocks import Block, Heading, Paragraph, Span, Table, Text, lines, prose
from fournines.design.document.subject import Subject
from fournines.design.document.wording import count, grouped
from fournines.design.faulttree.streams import YEAR_S
from fournines.design.predict.headroom import guest_resources
from fournines.design.predict.rates import rates
from fournines.model.cells import compute_hosts
from fournines.model.cloud import Cloud, Host
from fournines.model.protocols import LoadBalanced
from fournines.services import service_as
from fournines.services.ceph import classes
from fournines.services.ceph import cluster as ceph
from fournines.services.galera.base import settings
from fournines.services.galera.connections import connection_count
from fournines.services.haproxy.service import server_maxconn
from fournines.services.protocols import Replicated


class Capacity(NamedTuple):
    """A figure is None if the cloud file lacks what it takes."""

    resource: str
    load: int | None
    total: float | None = None
    without_host: float | None = None
    without_rack: float | None = None
    degraded: tuple[bool, bool] = (False, False)
    """Whether the loss of a host, and of a rack, leaves too few failure domains for all replicas."""


def capacities(design: Design) -> list[Capacity]:
    return [*_guests(design), *_storage(design), *_requests(design)]


def blocks(subject: Subject) -> Iterator[Block]:
    found = capacities(subject.design)
    yield Paragraph(
        "Add hosts before the load exceeds what remains after the loss of the largest host or rack. Guest capacity "
        "includes Nova's allocation ratios."
        + (
            f" Ceph's is the data that fits at {NEARFULL * 100:g} % full."
            if subject.design.hosts_of("ceph-osd")
            else ""
        )
    )
    yield Table(
        ("Resource", "Expected load", "Capacity", "Less one host", "Less one rack"),
        [_row(each) for each in found],
        (36, 16, 16, 16, 16),
        numeric=(1, 2, 3, 4),
    )
    if any(None in each for each in found):
        keys = "`load`, and the hosts' `rack`, `cores`, `memory_gigabytes` and disk `gigabytes`"
        yield Paragraph(prose(f"Unknown figures need {keys}, in the cloud file."))
    if "nova" in subject.cloud.services:
        yield Heading("When to add a cell")
        yield Paragraph(" ".join(_cell(subject.design)))
    yield Heading("When to add a region")
    yield Paragraph(_region(subject.cloud))


def _row(each: Capacity) -> Sequence[Text]:
    after = zip((each.without_host, each.without_rack), each.degraded, strict=True)
    left = [
        lines(_figure(value, each.load), "fewer replicas" if value and degraded else "") for value, degraded in after
    ]
    return each.resource, _figure(each.load, None), _figure(each.total, each.load), *left


def _figure(value: float | None, load: int | None) -> Text:
    if value is None:
        return "unknown"
    text = f"{int(round(value, 6)):,}"
    return Span(f"{text} (short)", "bad") if load is not None and value < load else text


def _summed(resource: str, load: int | None, shares: Sequence[tuple[Host, float]]) -> Capacity:
    total = sum(share for _, share in shares)
    racks = grouped(shares, lambda each: each[0].rack)
    largest = max(sum(share for _, share in rack) for rack in racks.values())
    without_rack = None if None in racks else total - largest
    return Capacity(resource, load, total, total - max(share for _, share in shares), without_rack)


def _guests(design: Design) -> Iterator[Capacity]:
    hosts = design.hosts_of("nova-compute")
    for kind in guest_resources(design.cloud) if hosts else ():
        shares = [(host, share) for host in hosts if (share := kind.capacity(host)) is not None]
        title = f"Guests, {kind.noun}"
        yield _summed(title, kind.wanted, shares) if len(shares) == len(hosts) else Capacity(title, kind.wanted)


def _storage(design: Design) -> Iterator[Capacity]:
    if not design.hosts_of("ceph-osd"):
        return
    cloud, options = design.cloud, ceph.options(design.cloud)
    if len(options.classes) > 1:
        for name in options.classes:
            stored = options.stored_gigabytes.get(name)
            yield _ceph(design, f"Ceph class {name}, GB", stored, classes.hosts_of(cloud, name))
    else:
        stored = next(iter(options.stored_gigabytes.values()), cloud.load.stored_gigabytes)
        yield _ceph(design, "Ceph, GB", stored, design.hosts_of("ceph-osd"))


def _ceph(design: Design, title: str, stored: int | None, hosts: Sequence[Host]) -> Capacity:
    if not hosts or any(disk.size is None for host in hosts for disk in host.disks):
        return Capacity(title, stored)
    options, spread = ceph.options(design.cloud), service_as(design.cloud, "ceph-osd", Replicated).spread(design.cloud)

    def raw(some: Iterable[Host]) -> Counter[str]:
        domains = grouped(some, spread.domain_of)
        return Counter({name: sum(disk.size or 0 for host in domains[name] for disk in host.disks) for name in domains})

    whole = raw(hosts)

    def without(lost: Iterable[Host]) -> float:
        left = whole - raw(lost)
        if len(left) < options.min_size:
            return 0
        return NEARFULL * room(left.values(), min(options.size, len(left))) / 1e9

    racks, total = grouped(hosts, lambda host: host.rack), without(())
    without_rack = None if None in racks else min(total, *map(without, racks.values()))
    degraded = (
        any(len(whole - raw([host])) < options.size for host in hosts),
        any(len(whole - raw(rack)) < options.size for rack in racks.values()),
    )
    return Capacity(title, stored, total, min(total, *(without([host]) for host in hosts)), without_rack, degraded)


def _requests(design: Design) -> list[Capacity]:
    """The public API with the least capacity."""
    cloud = design.cloud
    found = [
        _summed(
            f"Concurrent requests, {endpoint.name}",
            cloud.load.requests_at_once,
            [(host, server_maxconn(threads)) for host in placement.hosts],
        )
        for name, placement in cloud.services.items()
        for endpoint in placement.endpoints
        if placement.hosts
        and endpoint.public
        and (threads := service_as(design.cloud, name, LoadBalanced).capacity(cloud, endpoint.name))
    ]
    return sorted(found, key=lambda each: (each.without_host, each.total))[:1]


def _cell(design: Design) -> Iterator[str]:
    cloud = design.cloud
    queues = quorum_queues(design)
    if cloud.cells:
        hosts = compute_hosts(cloud)
        each_cell = ", ".join(f"{cell or cloud.cell} {len(hosts.get(cell, ()))}" for cell in (None, *cloud.cells))
        yield f"Compute hosts by Nova cell: {each_cell}. Each cell has its own database and message broker."
    else:
        yield f"All compute hosts are in the Nova cell {cloud.cell}, and share one database and one message broker."
    yield f"The cloud needs an estimated {queues:,} quorum queues, and RabbitMQ advises a review above {MAX_QUEUES:,}:"
    if queues > MAX_QUEUES:
        yield "plan the split now."
    elif cloud.cells or not design.hosts_of("neutron-openvswitch"):
        yield "the size of a cell is the tighter limit."
    else:
        yield f"there is room for about {count((MAX_QUEUES - queues) // AGENT_QUEUES, 'more compute host')}."
    if design.hosts_of("galera"):
        peak = sum(
            len(each.hosts) * connection_count(design.services[name], cloud).most
            for name, each in cloud.services.items()
        )
        yield f"At peak, daemons open up to {peak:,} of {settings(cloud).max_connections or 0:,} database connections."
    yield "A further cell takes over Nova's share of both for its compute hosts, but not Neutron's."


def _region(cloud: Cloud) -> str:
    site = rates(cloud)["site"]
    return (
        f"The cloud is one region, {cloud.region}, at one site. At {site.per_year:g} site outages per year of "
        f"{site.repair_hours:g} h each, the site alone costs {site.unavailability * YEAR_S / 60:.0f} minutes per year, "
        f"against an error budget of {(1 - cloud.sla) * YEAR_S / 60:.0f}. The prediction "
        f"{'includes' if site.counted else 'does not include'} that. Add a region when customers must be able "
        "to work elsewhere meanwhile, or data must survive the loss of the site. It is a cloud of its own, which may "
        "share this Keystone."
    )
