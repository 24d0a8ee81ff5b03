"""The parts of a cloud that a fault takes down, and the fault classes that apply. Pure."""

from __future__ import annotations

from collections.abc import Collection

from fournines.drills.bounds import Part
from fournines.drills.faults import Fault
from fournines.model import cells
from fournines.model.budgets import ROLES
from fournines.model.cloud import Cloud
from fournines.model.columns import Letter
from fournines.model.public_path import crosses_switch
from fournines.ops.facts import (
    DHCP,
    GALERA,
    MON,
    OSD,
    PACEMAKER,
    SWITCH,
    Views,
    facts,
    guests,
    members,
    router_hosts,
    vip_holders,
    writers,
)
from fournines.services import services_in
from fournines.services.failover.disk import disks_of
from fournines.services.openstack.neutron.backend import uses_ovn
from fournines.services.openstack.neutron.dhcp import one_agent_per_network
from fournines.services.ovn.common import DATABASE as OVN
from fournines.services.ovn.database import OvnFacts
from fournines.services.pacemaker import managed
from fournines.services.pacemaker.service import PacemakerFacts


def classes(fault: Fault, hosts: Collection[str], cloud: Cloud) -> frozenset[Letter]:
    """The fault's classes on these hosts."""
    if fault.blocks:
        return frozenset({fault.letter})
    letters: set[Letter] = set()
    for part, names in fault.parts([*hosts]):
        letters.add(part.letter)
        if part.silences:
            # A host with several roles counts as a loss in each of them.
            letters |= {ROLES[role] for name in names for role in cloud.host(name).roles}
    return frozenset(letters)


def parts_on(hosts: tuple[str, ...], views: Views, cloud: Cloud) -> frozenset[Part]:
    """The parts that these hosts currently provide."""
    parts: set[Part] = set()
    if set(hosts) & set(vip_holders(views, cloud)[0]):
        parts.add("route" if cloud.anycast else "vip")
    if set(hosts) & set(writers(views, cloud)):
        parts.add("writer")
    if set(hosts) & {*members(cloud, GALERA)} and not cloud.services[GALERA].strategy.disk:
        parts.add("member")
    if set(hosts) & {*members(cloud, "rabbitmq")} and not cloud.services["rabbitmq"].strategy.disk:
        parts.add("broker")
    if any(host.name in hosts for host in cloud.having("cell")):
        parts.add("cell")
    moving = {
        unit
        for name in cloud.services
        if managed.moves(cloud, name)
        for unit in managed.daemons(cloud, services_in(cloud)[name])
    }
    if any(moving & {*PacemakerFacts(facts(views, name, PACEMAKER)).runs} for name in hosts):
        parts.add("takeover")
    # DRBD stalls at the loss of its backup host too.
    if any(disk.replicated and {*hosts} & {it.name for it in disk.hosts} for disk in disks_of(cloud)):
        parts.add("takeover")
    if set(hosts) & set(router_hosts(views, cloud)):
        parts.add("gateway" if uses_ovn(cloud) else "router")
    if any(name in (it.nb, it.sb) for name in hosts if (it := OvnFacts(facts(views, name, OVN)))):
        parts.add("ovsdb")
    if set(hosts) & set(members(cloud, DHCP)) and one_agent_per_network(cloud):
        parts.add("dhcp")
    running, _ = guests(views, cloud)
    if any(running.get(name) for name in hosts) and set(running) - set(hosts):
        parts.add("guests")
    stores = members(cloud, OSD)
    if set(hosts) & set(stores):
        parts.add("osds")
        size = cloud.services[MON].options.get("size", 3) if MON in cloud.services else 0
        if isinstance(size, int) and len(stores) <= size:
            parts.add("copies")
    return frozenset(parts)


def lost_parts(fault: Fault, hosts: tuple[str, ...], views: Views, cloud: Cloud) -> frozenset[Part]:
    """The parts that the fault takes down on these hosts."""
    parts = fault.parts(hosts)
    if len(parts) > 1:
        return frozenset(lost for part, own in parts for lost in lost_parts(part, tuple(own), views, cloud))
    if fault.silences or fault.severs:
        return parts_on(hosts, views, cloud)
    if fault.loses_data:
        return frozenset[Part]({"writer"})
    if fault.ends_guests:
        return frozenset[Part]({"qemu"})
    if cells.cell_of(fault.stops):
        return frozenset[Part]({"cell"})
    if fault.stops:
        return _STOPPED.get(fault.stops, _nothing)(fault, hosts, views, cloud)
    return frozenset()


def _nothing(fault: Fault, hosts: tuple[str, ...], views: Views, cloud: Cloud) -> frozenset[Part]:
    return frozenset[Part]({"hung"}) if fault.hangs else frozenset[Part]()


def _member(fault: Fault, hosts: tuple[str, ...], views: Views, cloud: Cloud) -> frozenset[Part]:
    """A host that drops out of Corosync is fenced, and loses all its parts."""
    return parts_on(hosts, views, cloud)


def _database(fault: Fault, hosts: tuple[str, ...], views: Views, cloud: Cloud) -> frozenset[Part]:
    found = parts_on(hosts, views, cloud) & frozenset[Part]({"writer", "member"})
    if found and cloud.services[GALERA].strategy.disk:
        found |= frozenset[Part]({"takeover"})
    return found | frozenset[Part]({"hung"} if fault.hangs else ())


def _balancer(fault: Fault, hosts: tuple[str, ...], views: Views, cloud: Cloud) -> frozenset[Part]:
    return frozenset[Part]({"balancer"}) if {"vip", "route"} & parts_on(hosts, views, cloud) else frozenset[Part]()


def _broker(fault: Fault, hosts: tuple[str, ...], views: Views, cloud: Cloud) -> frozenset[Part]:
    return frozenset[Part]({"broker"})


def _switch(fault: Fault, hosts: tuple[str, ...], views: Views, cloud: Cloud) -> frozenset[Part]:
    """The host's routers and DHCP fail over as if the host were down. Its guests wait for the switch to restart."""
    running, _ = guests(views, cloud)
    cut = frozenset[Part]({"switch"} if any(running.get(name) for name in hosts) else ())
    if crosses_switch(cloud):
        cut |= _balancer(fault, hosts, views, cloud)
    return cut | parts_on(hosts, views, cloud) & frozenset[Part]({"router", "gateway", "dhcp"})


def _ovsdb(fault: Fault, hosts: tuple[str, ...], views: Views, cloud: Cloud) -> frozenset[Part]:
    return parts_on(hosts, views, cloud) & frozenset[Part]({"ovsdb"})


def _osd(fault: Fault, hosts: tuple[str, ...], views: Views, cloud: Cloud) -> frozenset[Part]:
    """A hung OSD is detected by heartbeats, like a silent host."""
    return frozenset[Part]({"osds"} if fault.hangs else {"osd"})


_STOPPED = {
    "corosync": _member,
    GALERA: _database,
    "haproxy": _balancer,
    "bgp": _balancer,
    "rabbitmq": _broker,
    SWITCH: _switch,
    "ovn-controller": _switch,
    OVN: _ovsdb,
    OSD: _osd,
}
