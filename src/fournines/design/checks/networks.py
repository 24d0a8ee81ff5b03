"""Networks: link redundancy, MTU, traffic separation and floating IP addresses."""

from __future__ import annotations

from collections.abc import Iterable

from fournines.design.checks import Check, Code, Design, Finding
from fournines.design.checks._formatting import listed, verb
from fournines.services.ceph import cluster as ceph
from fournines.services.pacemaker.corosync import knet_networks

_VXLAN = 50
"""Bytes that Neutron subtracts for VXLAN over IPv4: 14 Ethernet, 20 IP, 8 UDP, 8 VXLAN."""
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
    "DHCP advertises that value and most guests apply it. Containers, VPNs and images with a fixed MTU of 1500 send "
    "larger packets, which are dropped: connections open and then hang. Below 1280, IPv6 does not work at all "
    "(RFC 8200), which is an error. In a lab 1500 is normal, so there it is a note.",
    "Set `mtu` to 1550 or more (such as 9000) on the tunnel network and on its switches.",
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
EXTERNAL_SMALL = Code(
    "NET-EXTERNAL-SMALL",
    "warning",
    "few addresses for floating IPs",
    "Each floating IP and each router needs an address on the external network, besides those of the gateway and the "
    "network hosts. When the pool is exhausted, no project can create routers or floating IPs.",
    "Give networks.external a larger `cidr` or a larger `floating` range.",
)
EXTERNAL_GATEWAY = Code(
    "NET-EXTERNAL-GATEWAY",
    "warning",
    "the external network has no gateway",
    "Neutron routers send outbound traffic to the gateway of the external network, which `nines demo` creates from the "
    "cloud file. Without a gateway, guests and floating IPs can communicate only within that subnet. Network hosts "
    "also cannot detect an uplink that drops all traffic.",
    "Set networks.external.gateway to the address of the upstream router.",
)
EXTERNAL_PARTIAL = Code(
    "NET-EXTERNAL-PARTIAL",
    "warning",
    "some compute hosts lack the external network",
    "A guest with a port directly on the external network runs only on a compute host that has an address there. "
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
    codes = (ONE_LINK, UNBONDED, MTU, STORAGE_SHARED, EXTERNAL_SMALL, EXTERNAL_GATEWAY, EXTERNAL_PARTIAL, ONE_KNET_LINK)

    def check(self, design: Design) -> Iterable[Finding]:
        yield from _trunks(design)
        yield from _unbonded(design)
        yield from _mtu(design)
        yield from _storage(design)
        yield from _external(design)
        yield from _external_on_compute(design)
        yield from _corosync(design)


def _trunks(design: Design) -> Iterable[Finding]:
    for network in design.cloud.networks.values():
        if not network.trunk:
            continue
        on = [host for host in design.cloud.hosts if network.name in host.addresses]
        if single_homed := [host for host in on if len(set(host.switches)) < 2]:
            wired = sorted({switch for host in single_homed for switch in host.switches})
            by = f"only switch {listed(wired)}" if wired else "no declared switch"
            yield ONE_LINK.found(
                f"network {network.name}",
                f"declared as a trunk, but {listed(host.name for host in single_homed)} of its {len(on)} hosts "
                f"{'have' if len(single_homed) > 1 else 'has'} {by}: one switch failure cuts them off",
                ("networks", network.name, "trunk"),
            )


def _unbonded(design: Design) -> Iterable[Finding]:
    if not design.cloud.profile.production_checks:
        return
    dual_homed = [host for host in design.cloud.hosts if len(set(host.switches)) > 1]
    single = [
        network.name
        for network in design.cloud.networks.values()
        if not network.trunk and any(network.name in host.addresses for host in dual_homed)
    ]
    if single:
        names = listed(host.name for host in dual_homed)
        yield UNBONDED.found(
            f"{verb(single, 'network', 'networks')} {listed(single)}",
            f"{names} list several switches, but {listed(single)} {verb(single, 'is not a trunk', 'are not trunks')}: "
            "one switch failure takes a host off such a network, and predictions do not count that",
            ("networks", single[0]),
        )


def _mtu(design: Design) -> Iterable[Finding]:
    if not design.hosts_of("neutron-openvswitch"):
        return
    networks = design.cloud.networks
    # The same network that Neutron is configured to use.
    underlay = networks.get("tunnel") or networks["management"]
    guests = underlay.mtu - _VXLAN
    if guests >= _ETHER_MTU:
        return
    if guests < _MIN_MTU:
        severity, effect = "error", f"IPv6 needs {_MIN_MTU}, and many IPv4 applications assume at least that"
    else:
        severity = "warning" if design.cloud.profile.production_checks else "note"
        effect = f"software that assumes {_ETHER_MTU} sends packets that are dropped, and its connections hang"
    yield MTU.found(
        f"network {underlay.name}",
        f"an MTU of {underlay.mtu} leaves guests {guests} after {_VXLAN} bytes of VXLAN overhead: {effect}",
        ("networks", underlay.name, "mtu"),
        fix=f"Set networks.{underlay.name}.mtu to {_ETHER_MTU + _VXLAN} or more (such as 9000), on the switches too.",
        severity=severity,
    )


def _storage(design: Design) -> Iterable[Finding]:
    hosts = design.hosts_of("ceph-osd")
    if not hosts or ceph.network(design.cloud) != "management":
        return
    disks = sum(len(host.disks) for host in hosts)
    yield STORAGE_SHARED.found(
        "network management",
        f"I/O and recovery traffic for {disks} disks on {len(hosts)} storage hosts shares a network with Corosync, "
        "Galera and the APIs: it delays them, and Corosync may declare healthy hosts dead",
        ("networks",),
    )


def _external(design: Design) -> Iterable[Finding]:
    external = design.cloud.networks.get("external")
    if external is None or not design.hosts_of("neutron-l3"):
        return
    if external.gateway is None:
        yield EXTERNAL_GATEWAY.found(
            "network external",
            "the network has no gateway: guests and floating IPs cannot communicate beyond its subnet",
            ("networks", "external"),
        )
    if external.floating:
        first, last = external.floating
        left, key = int(last) - int(first) + 1, "floating"
        text = f"{first} to {last} provides {left} addresses for routers and floating IPs"
    else:
        own = sum("external" in host.addresses for host in design.cloud.hosts) + (external.gateway is not None)
        left, key = max(0, external.cidr.num_addresses - 2 - own), "cidr"
        text = (
            f"{external.cidr} has {left} addresses left for routers and floating IPs (the gateway and the hosts use "
            f"{own})"
        )
    computes = len(design.hosts_of("nova-compute"))
    if left >= max(_FEW_ADDRESSES, computes):
        return
    against = f", for {computes} compute hosts" if computes > left else ""
    yield EXTERNAL_SMALL.found(
        "network external",
        f"{text}{against}: once they are used, no more routers or floating IPs can be created",
        ("networks", "external", key),
    )


def _external_on_compute(design: Design) -> Iterable[Finding]:
    hosts = design.hosts_of("nova-compute")
    without = [host.name for host in hosts if "external" not in host.addresses]
    if 0 < len(without) < len(hosts):
        yield EXTERNAL_PARTIAL.found(
            "network external",
            f"guests directly on it cannot run on {listed(without)}",
            ("networks", "external"),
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
