"""Networks: link redundancy, MTU, traffic separation, routed racks and floating IP addresses."""

from __future__ import annotations

from collections.abc import Iterable
from typing import NamedTuple

from fournines.design.checks import Check, Code, Design, Finding
from fournines.design.checks._formatting import listed, verb
from fournines.model.cloud import Cloud, Host
from fournines.model.networks import EXTERNAL, ProviderNetwork
from fournines.services.openstack.neutron.backend import counterpart, encapsulation
from fournines.services.pacemaker.corosync import knet_networks

_MIN_MTU = 1280
"""The minimum for IPv6 (RFC 8200)."""
_ETHER_MTU = 1500
_FEW_ADDRESSES = 16

ONE_LINK = Code(
    "NET-ONE-LINK",
    "error",
    "a trunk has fewer than two switches",
    "`trunk: true` declares that each host has bonded links to at least two switches, so that one may fail. A host "
    "with one switch is cut off when that switch or its cable fails. Predictions and other checks rely on this key. "
    "About 5 % of top-of-rack switches fail per year (Gill 2011).",
    "List both switches (racks.*.switches or hosts.*.switches), or remove `trunk: true` from the network.",
)
UNBONDED = Code(
    "NET-UNBONDED",
    "warning",
    "a network is not bonded across both switches",
    "Checks and predictions assume that a host with two switches survives the failure of either. That is false for a "
    "network that is not a trunk, whose single link goes to one switch. If management is cabled to one switch and "
    "storage to the other, either failure stops the cloud, although every host lists both.",
    "Bond the links across both switches and set `trunk: true` on the network, or list for each host only the switch "
    "that it depends on.",
)
MTU = Code(
    "NET-MTU",
    "warning",
    "the guest MTU is below 1500",
    "Tenant networks use VXLAN over the tunnel network, with 50 bytes of overhead: an MTU of 1500 leaves guests 1450. "
    "OVN's Geneve takes 58. "
    "DHCP advertises that value and most guests apply it. Containers, VPNs and images with a fixed MTU of 1500 send "
    "larger packets, which are dropped: connections open and then hang. Below 1280, IPv6 does not work at all "
    "(RFC 8200), which is an error. In a lab 1500 is normal, so there it is a note.",
    "Set `mtu` to 1550 or more (such as 9000) on the network that carries the tunnels, and on its switches.",
)
STORAGE_SHARED = Code(
    "NET-STORAGE-SHARED",
    "warning",
    "storage and control traffic share a network",
    "Without a `storage` network, Ceph's daemons and clients use the management network. After a disk or host "
    "failure, recovery traffic saturates it and delays Corosync's token, Galera's commits and API requests. When "
    "Corosync loses its token, healthy hosts are fenced in the middle of the recovery.",
    "Declare networks.storage, and put every control, compute and storage host on it (hosts.*.networks.storage).",
)
TUNNEL_SHARED = Code(
    "NET-TUNNEL-SHARED",
    "note",
    "guest and control traffic share a network",
    "Without a `tunnel` network, VXLAN uses the management network. Guests that saturate a link delay Corosync's "
    "token, Galera's commits and API requests.",
    "Declare networks.tunnel for the network and compute hosts, or prioritize control traffic on the switches.",
)
ROUTED = Code(
    "NET-ROUTED",
    "note",
    "racks depend on routers",
    "A rack with a subnet of its own reaches the other hosts through its gateway and theirs. Predictions count the "
    "rack's switches, but no separate router. When the router of the controllers' subnet fails, all routed racks are "
    "cut off at once.",
    "Serve each gateway from both switches of its rack (VRRP or an anycast gateway).",
)
EXTERNAL_SMALL = Code(
    "NET-EXTERNAL-SMALL",
    "warning",
    "few addresses for floating IPs",
    "Each floating IP and each router needs an address on the external network, besides those of the gateway and the "
    "network hosts. When the pool is exhausted, no project can create routers or floating IPs.",
    "Give the network a larger `cidr`, or a larger `floating` or `pool` range.",
)
EXTERNAL_GATEWAY = Code(
    "NET-EXTERNAL-GATEWAY",
    "warning",
    "the external network has no gateway",
    "Neutron routers send outbound traffic to the gateway of the external network, which `nines demo` creates from the "
    "cloud file. Without a gateway, guests and floating IPs can communicate only within that subnet. Network hosts "
    "also cannot detect an uplink that drops all traffic.",
    "Set the network's `gateway` to the address of the upstream router.",
)
EXTERNAL_PARTIAL = Code(
    "NET-EXTERNAL-PARTIAL",
    "warning",
    "compute hosts lack a physical network",
    "A guest with a port on an external, provider or VLAN network runs only on a compute host that is attached to it. "
    "Nova's scheduler does not know that: creating, migrating or evacuating such a guest fails when it picks another "
    "host. Guests behind routers are not affected.",
    "Put all compute hosts on the external network (hosts.*.networks.external), or attach no guest to it directly.",
)
ONE_KNET_LINK = Code(
    "NET-ONE-KNET-LINK",
    "warning",
    "Corosync has only one link",
    "Corosync uses up to two networks that all controllers share, management first. With one link, any problem on it, "
    "such as a wrong VLAN or saturation, partitions the cluster, and healthy hosts are fenced. With two links, knet "
    "fails over to the other one.",
    "Put every controller on one more network, such as storage (hosts.*.networks.storage).",
)


class NetworksCheck(Check):
    name = "networks"
    codes = (
        ONE_LINK,
        UNBONDED,
        MTU,
        STORAGE_SHARED,
        EXTERNAL_SMALL,
        EXTERNAL_GATEWAY,
        EXTERNAL_PARTIAL,
        ONE_KNET_LINK,
        TUNNEL_SHARED,
        ROUTED,
    )

    def check(self, design: Design) -> Iterable[Finding]:
        yield from _trunks(design)
        yield from _unbonded(design)
        yield from _mtu(design)
        yield from _physical_mtu(design)
        yield from _tunnel(design)
        yield from _storage(design)
        yield from _routed(design)
        for network in design.cloud.provider_networks.values():
            yield from _external(design, network)
        yield from _attached_compute(design)
        yield from _corosync(design)


class _Cabled(NamedTuple):
    """A network to which hosts have links: with addresses, or a physical one."""

    section: str
    name: str
    trunk: bool
    hosts: list[Host]


def _cabled(cloud: Cloud) -> Iterable[_Cabled]:
    for name, network in cloud.networks.items():
        yield _Cabled("networks", name, network.trunk, [host for host in cloud.hosts if name in host.addresses])
    for name, physical in cloud.physical_networks.items():
        if name != EXTERNAL:
            yield _Cabled("physical_networks", name, physical.trunk, [cloud.host(each) for each in physical.devices])


def _trunks(design: Design) -> Iterable[Finding]:
    for network in _cabled(design.cloud):
        on = network.hosts
        if network.trunk and (single_homed := [host for host in on if len(set(host.switches)) < 2]):
            wired = sorted({switch for host in single_homed for switch in host.switches})
            by = f"only switch {listed(wired)}" if wired else "no declared switch"
            yield ONE_LINK.found(
                f"network {network.name}",
                f"declared as a trunk, but {listed(host.name for host in single_homed)} of its {len(on)} hosts "
                f"{'have' if len(single_homed) > 1 else 'has'} {by}: one switch failure cuts them off",
                (network.section, network.name, "trunk"),
            )


def _unbonded(design: Design) -> Iterable[Finding]:
    if not design.cloud.profile.production_checks:
        return
    dual_homed = [host for host in design.cloud.hosts if len(set(host.switches)) > 1]
    unbonded = [
        network
        for network in _cabled(design.cloud)
        if not network.trunk and any(len(set(host.switches)) > 1 for host in network.hosts)
    ]
    if single := [network.name for network in unbonded]:
        names = listed(host.name for host in dual_homed)
        yield UNBONDED.found(
            f"{verb(single, 'network', 'networks')} {listed(single)}",
            f"{names} list several switches, but {listed(single)} {verb(single, 'is not a trunk', 'are not trunks')}: "
            "one switch failure takes a host off such a network, and predictions do not count that",
            (unbonded[0].section, single[0]),
        )


def _mtu(design: Design) -> Iterable[Finding]:
    if not design.hosts_of("openvswitch"):
        return
    underlay = design.cloud.network("tunnel")
    tunnels = encapsulation(design.cloud)
    guests = underlay.mtu - tunnels.overhead
    if guests >= _ETHER_MTU:
        return
    if guests < _MIN_MTU:
        severity, effect = "error", f"IPv6 needs {_MIN_MTU}, and many IPv4 applications assume at least that"
    else:
        severity = "warning" if design.cloud.profile.production_checks else "note"
        effect = f"software that assumes {_ETHER_MTU} sends packets that are dropped, and its connections hang"
    yield MTU.found(
        f"network {underlay.name}",
        f"an MTU of {underlay.mtu} leaves guests {guests} after {tunnels.overhead} bytes of {tunnels.title} overhead: "
        + effect,
        ("networks", underlay.name, "mtu"),
        fix=f"Set networks.{underlay.name}.mtu to {_ETHER_MTU + tunnels.overhead} or more (such as 9000), "
        "on the switches too.",
        severity=severity,
    )


def _physical_mtu(design: Design) -> Iterable[Finding]:
    """Guests on a flat or VLAN network get the MTU of its physical network."""
    for name, network in design.cloud.physical_networks.items():
        if name != EXTERNAL and network.mtu < _ETHER_MTU:
            small = network.mtu < _MIN_MTU
            effect = f"IPv6 needs {_MIN_MTU}" if small else f"connections of software that assumes {_ETHER_MTU} hang"
            yield MTU.found(
                f"network {name}",
                f"guests and routers on it have an MTU of {network.mtu}: {effect}",
                ("physical_networks", name, "mtu"),
                fix=f"Set physical_networks.{name}.mtu to {_ETHER_MTU} or more, on the switches too.",
                severity="error" if small else None,
            )


def _tunnel(design: Design) -> Iterable[Finding]:
    hosts = design.hosts_of("openvswitch")
    if hosts and design.cloud.network("tunnel").name == "management":
        yield TUNNEL_SHARED.found(
            "network management",
            f"guests' {encapsulation(design.cloud).title} traffic between {len(hosts)} hosts shares a network with "
            "Corosync, Galera and the APIs",
            ("networks",),
        )


def _storage(design: Design) -> Iterable[Finding]:
    hosts = design.hosts_of("ceph-osd")
    if not hosts or design.cloud.network("storage").name != "management":
        return
    disks = sum(len(host.disks) for host in hosts)
    recovery = design.cloud.network("replication").name == "management"
    yield STORAGE_SHARED.found(
        "network management",
        f"I/O{' and recovery' if recovery else ''} traffic for {disks} disks on {len(hosts)} storage hosts shares a "
        "network with Corosync, Galera and the APIs: it delays them, and Corosync may declare healthy hosts dead",
        ("networks",),
        severity=None if recovery else "note",
    )


def _routed(design: Design) -> Iterable[Finding]:
    if not design.cloud.profile.production_checks:
        return
    for name, network in design.cloud.networks.items():
        if hosts := [host.name for host in design.cloud.hosts if host.rack in network.racks and name in host.addresses]:
            yield ROUTED.found(
                f"network {name}",
                f"{listed(hosts)} {verb(hosts, 'reaches', 'reach')} the other subnets through routers, whose failures "
                "predictions do not count",
                ("networks", name, "racks"),
            )


def _external(design: Design, network: ProviderNetwork) -> Iterable[Finding]:
    if not network.external or not design.hosts_of(counterpart(design.cloud, "neutron-l3")):
        return
    cloud, subject = design.cloud, f"network {network.name}"
    of_hosts = network.name == EXTERNAL and EXTERNAL in cloud.networks
    loc = ("networks" if of_hosts else "provider_networks", network.name)
    if network.gateway is None:
        yield EXTERNAL_GATEWAY.found(
            subject,
            "the network has no gateway: guests and floating IPs cannot communicate beyond its subnet",
            loc,
            fix=f"Set {'.'.join(loc)}.gateway to the address of the upstream router.",
        )
    pool = "floating" if of_hosts else "pool"
    if network.pool:
        first, last = network.pool
        left, key = int(last) - int(first) + 1, pool
        text = f"{first} to {last} provides {left} addresses for routers and floating IPs"
    else:
        used = [network.gateway, *(host.addresses.get(EXTERNAL) for host in cloud.hosts)]
        used += [vip.address for vip in cloud.public_vips if vip.address.version == 4]
        own = sum(address is not None and address in network.cidr for address in used)
        left, key = max(0, network.cidr.num_addresses - 2 - own), "cidr"
        text = (
            f"{network.cidr} has {left} addresses left for routers and floating IPs (the gateway and the hosts use "
            f"{own})"
        )
    computes = len(design.hosts_of("nova-compute"))
    if left >= max(_FEW_ADDRESSES, computes):
        return
    against = f", for {computes} compute hosts" if computes > left else ""
    yield EXTERNAL_SMALL.found(
        subject,
        f"{text}{against}: once they are used, no more routers or floating IPs can be created",
        (*loc, key),
        fix=f"Give {'.'.join(loc)} a larger `cidr` or a larger `{pool}` range.",
    )


def _attached_compute(design: Design) -> Iterable[Finding]:
    hosts = design.hosts_of("nova-compute")
    for name, physical in design.cloud.physical_networks.items():
        without = [host.name for host in hosts if host.name not in physical.devices]
        providers = [each for each in design.cloud.provider_networks.values() if each.physical == name]
        for_guests = physical.tenant_vlans or any(each.shared or not each.external for each in providers)
        if without and (for_guests or len(without) < len(hosts)):
            yield EXTERNAL_PARTIAL.found(
                f"network {name}",
                f"guests directly on it cannot run on {listed(without)}",
                ("networks", name) if name == EXTERNAL else ("physical_networks", name, "roles"),
                fix="" if name == EXTERNAL else f"Add compute to physical_networks.{name}.roles.",
            )


def _corosync(design: Design) -> Iterable[Finding]:
    members = design.hosts_of("corosync")
    if len(members) < 2:
        return
    first, *others = knet_networks(design.cloud, members)
    if others:
        return
    trunk = design.cloud.networks[first].trunk
    bond = " (bonding does not protect against VLAN errors or saturation)" if trunk else ""
    yield ONE_KNET_LINK.found(
        "corosync",
        f"{listed(host.name for host in members)} share only the {first} network{bond}: a problem on it partitions "
        "the cluster, and healthy hosts are fenced",
        ("networks",) if len(design.cloud.networks) == 1 else ("hosts", members[0].name, "networks"),
        severity="note" if trunk else None,
    )
