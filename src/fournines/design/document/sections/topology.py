"""The sections on racks, networks and hosts."""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from itertools import groupby

from fournines.design.document.blocks import Block, Paragraph, Span, Table, Text, lines
from fournines.design.document.draw import networks as network_diagram
from fournines.design.document.draw import racks as rack_diagram
from fournines.design.document.subject import Subject
from fournines.design.document.wording import capitalized, count, grouped, names, roles
from fournines.model.cloud import Host
from fournines.model.networks import FALLBACK, Network

_TRAFFIC = {
    "management": "APIs, database, messages, SSH",
    "tunnel": "Tunnels between guests",
    "storage": "Ceph clients",
    "replication": "Ceph replication",
    "migration": "live migration",
    "external": "routers and floating IPs",
    "public": "customers' API requests",
}
_USED_BY = {"tunnel": "openvswitch", "storage": "ceph-osd", "replication": "ceph-osd", "migration": "libvirt"}


def racks(subject: Subject) -> Iterator[Block]:
    yield rack_diagram.figure(subject.cloud)
    zones = grouped(subject.cloud.having("compute"), lambda host: host.zone)
    if len(zones) > 1:
        yield Table(("Availability zone", "Compute hosts"), [(zone, names(zones[zone])) for zone in zones], (30, 70))


def networks(subject: Subject) -> Iterator[Block]:
    cloud = subject.cloud
    yield network_diagram.figure(cloud)
    yield Table(
        ("Network", "Carries", "Subnets", "VIP", "MTU", "Bonded"),
        [_network(subject, each) for each in cloud.networks.values()],
        (14, 28, 22, 19, 8, 9),
    )
    yield Table(
        ("Provider network", "Physical network", "Subnets", "Use"),
        [
            (
                name,
                f"{each.physical}, {f'VLAN {each.vlan}' if each.vlan else 'flat'}",
                lines(str(each.cidr), str(each.cidr6 or "")),
                lines("floating IPs" if each.external else "", "guests attach directly" if each.shared else ""),
            )
            for name, each in cloud.provider_networks.items()
            if name not in cloud.networks
        ],
        (20, 22, 22, 36),
    )
    if "keystone" in cloud.endpoints:
        yield Paragraph(("Clients authenticate at ", Span(cloud.public_url("keystone"), "code"), "."))


def _network(subject: Subject, network: Network) -> Sequence[Text]:
    cloud = subject.cloud
    carried = [each for each in FALLBACK if cloud.network(each) is network and subject.design.hosts_of(_USED_BY[each])]
    vips = {str(network.vip): ""} if network.vip else {}
    vips |= {str(each.address): " (public)" for each in cloud.public_vips if each.network == network.name}
    routed = (f"{each.cidr} ({rack})" for rack, each in network.racks.items())
    return (
        network.name,
        capitalized(", ".join(_TRAFFIC.get(each, each) for each in dict.fromkeys([network.name, *carried]))),
        lines(str(network.cidr), str(network.cidr6 or ""), *routed),
        lines(*map("".join, vips.items())),
        str(network.mtu),
        "yes" if network.trunk else "no",
    )


def hosts(subject: Subject) -> Iterator[Block]:
    def described(host: Host) -> tuple[str, str, str, str]:
        bmc = {"redfish": "Redfish", "ipmi": "IPMI"}[host.bmc.protocol] if host.bmc else "none"
        return roles(host), host.rack or "", _hardware(host), bmc

    rows = [
        (names(run), *description, " to ".join(dict.fromkeys((run[0].management, run[-1].management))))
        for description, peers in grouped(subject.cloud.hosts, described).items()
        for run in _runs(peers)
    ]
    yield Table(("Hosts", "Roles", "Rack", "Each has", "BMC", "Management address"), rows, (18, 16, 9, 20, 9, 28))


def _runs(peers: Sequence[Host]) -> Iterator[list[Host]]:
    """Splits the hosts into runs whose numbers and addresses are both consecutive, so that ranges omit no host."""

    def key(item: tuple[int, Host]) -> tuple[str, int, int]:
        at, host = item
        stem = host.name.rstrip("0123456789")
        return stem, int(host.name[len(stem) :] or 0) - at, int(host.addresses["management"]) - at

    return ([host for _, host in run] for _, run in groupby(enumerate(peers), key))


def _hardware(host: Host) -> str:
    found = (
        count(host.cores, "core") if host.cores else "",
        f"{host.memory_gigabytes} GB" if host.memory_gigabytes else "",
        count(len(host.disks), "OSD") if host.disks else "",
    )
    return ", ".join(filter(None, found))
