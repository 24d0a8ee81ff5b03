"""Tests connectivity early: a miswired network would otherwise surface late, as an unrelated service failure.

On a small network each host tests all others. On a large one it tests the hosts that follow it in its subnet and a few
in other subnets, so that every host is still tested, and the work does not grow with the square of the hosts.
"""

from __future__ import annotations

from collections.abc import Iterable, Mapping, Sequence
from dataclasses import dataclass
from typing import TypeVar

from fournines.deploy import firewall
from fournines.deploy.onhost.reach import REACHED
from fournines.model.cloud import Cloud, Host
from fournines.model.derived import per_cloud
from fournines.model.networks import Subnet
from fournines.model.steps import Command, Step

FULL_MESH = 32
"""The largest network on which each host tests all others."""
_NEIGHBOURS, _SUBNETS, _ROUTED = 8, 3, 3
"""On a larger one: peers in the host's subnet, further subnets, and peers in each of those."""
T = TypeVar("T")


@dataclass(frozen=True, slots=True)
class _Segment:
    """A subnet with its hosts, except those that this run skips."""

    cidr: str
    gateway: str
    hosts: Sequence[tuple[str, str]]
    """(name, address)."""


@per_cloud
def _segments(cloud: Cloud, network: str) -> Sequence[_Segment]:
    found: dict[Subnet, list[tuple[str, str]]] = {}
    for host in cloud.hosts:
        if (address := host.addresses.get(network)) and host.name not in cloud.away:
            found.setdefault(cloud.networks[network].subnet_of(address), []).append((host.name, str(address)))
    return [_Segment(str(subnet.cidr), str(subnet.gateway), hosts) for subnet, hosts in found.items()]


@per_cloud
def _places(cloud: Cloud, network: str) -> Mapping[str, tuple[int, int]]:
    """Host -> the number of its segment, and its position there."""
    return {
        name: (number, position)
        for number, segment in enumerate(_segments(cloud, network))
        for position, (name, _) in enumerate(segment.hosts)
    }


def routes(cloud: Cloud, host: Host) -> Iterable[tuple[str, str, str, str]]:
    """The routes that the host needs to the other racks, as `Identity` takes them."""
    for network in () if host.name in cloud.away else host.addresses:
        segments = _segments(cloud, network)
        own, address = segments[_places(cloud, network)[host.name][0]], str(host.addresses[network])
        yield from [(address, each.hosts[0][1], each.cidr, own.gateway) for each in segments if each is not own]


def steps(cloud: Cloud) -> Iterable[Step]:
    opened: dict[str, int | None] = {}
    for host in cloud.hosts:
        ports = (each.port for each in firewall.listeners(cloud, host))
        cluster = (port.number for port in ports if (port.protocol, port.reach) == ("tcp", "cluster"))
        opened[host.name] = min(cluster, default=None)
    for host in cloud.hosts:
        wanted: dict[str, object] = {}
        for network in host.addresses:
            # Hosts need not reach each other on the external network.
            if network != "external" and host.name not in cloud.away:
                wanted.update(_tests(cloud, host, network, opened if network == "management" else {}))
        yield Step(
            name="reach the other hosts",
            host=host.name,
            done=Command(awaits="the connectivity test to have passed", argv=("test", "-e", REACHED)),
            run=Command.python("reach.py", timeout=300, request=wanted),
            timeout=5,
        )


def _tests(cloud: Cloud, host: Host, network: str, ports: Mapping[str, int | None]) -> Iterable[tuple[str, object]]:
    """The entries of `onhost/reach.py` for one network."""
    segments, places, mtu = _segments(cloud, network), _places(cloud, network), cloud.networks[network].mtu
    number, position = places[host.name]
    own, sampled = segments[number], len(places) > FULL_MESH
    if sampled:
        # The hosts of a subnet take turns, so that together they test its routes to many others.
        segments = [own, *_ring([*segments[number + 1 :], *segments[:number]], position * _SUBNETS, _SUBNETS)]
    for each in segments:
        others = _ring(each.hosts, position + 1, _NEIGHBOURS if each is own else _ROUTED) if sampled else each.hosts
        peers = {name: (address, ports.get(name)) for name, address in others if name != host.name}
        if each is not own:
            routed = {"router": own.gateway, "back": f"{own.cidr} via {each.gateway}"}
            yield f"{network} {each.cidr}", {"mtu": mtu, "peers": peers, "routed": routed}
        elif peers:
            yield network, {"mtu": mtu, "peers": peers}


def _ring(items: Sequence[T], first: int, count: int) -> list[T]:
    """Up to `count` distinct items from that position on, continuing at the beginning."""
    return [items[(first + step) % len(items)] for step in range(min(count, len(items)))]
