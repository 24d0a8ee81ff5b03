"""What a service may connect to when a customer chose the address. `onhost/outbound_guard.py` enforces it.

Public addresses and the external networks are open. The cloud's hosts, networks and BMCs are closed, even if their
addresses are public, and so is every other private address: a controller reaches much that a customer must not.
"""

from __future__ import annotations

import json
from collections.abc import Iterable, Sequence
from ipaddress import IPv4Network, IPv6Network, ip_address

from fournines.model.cloud import Cloud
from fournines.model.derived import per_cloud
from fournines.model.networks import EXTERNAL
from fournines.model.resources import File

Rule = tuple[str, int, bool]
"""(network, port or 0 for any, verdict)."""


def rules_file(
    cloud: Cloud,
    path: str,
    *,
    option: str,
    networks: Iterable[IPv4Network | IPv6Network],
    endpoints: Iterable[tuple[str, int]],
) -> File:
    """It is read at each connection, so a change restarts nothing.

    `networks`: what the operator allows with `option`. `endpoints`: the (address, port) of the cloud that stay open.
    """
    rules, names = _closed_and_open(cloud)
    allowed = [
        *((str(network), 0, True) for network in networks),
        *((address, port, True) for address, port in endpoints),
    ]
    return File(path=path, content=json.dumps({"option": option, "allowed": allowed, "rules": rules, "names": names}))


def public_endpoints(cloud: Cloud, service: str) -> list[tuple[str, int]]:
    """The addresses and ports at which customers reach a service; none if the cloud lacks it."""
    if service not in cloud.services:
        return []
    addresses = dict.fromkeys([cloud.public_address, *(str(each.address) for each in cloud.public_vips)])
    ports = [each.vip_port for each in cloud.services[service].endpoints if each.public]
    return [(address, port) for address in addresses for port in ports]


@per_cloud
def _closed_and_open(cloud: Cloud) -> tuple[Sequence[Rule], Sequence[str]]:
    """The rules, and the closed machines that the cloud file gives by DNS name."""
    closed: list[str] = []
    names: list[str] = []
    for region in filter(None, (cloud, cloud.identity)):
        closed += _networks(region)
        for machine in _machines(region):
            try:
                closed.append(str(ip_address(machine)))
            except ValueError:
                names.append(machine)
    external = [each for each in cloud.provider_networks.values() if each.external]
    opened = [str(cidr) for each in external for cidr in (each.cidr, each.cidr6) if cidr]
    rules = [*((each, 0, False) for each in dict.fromkeys(closed)), *((each, 0, True) for each in opened)]
    return rules, list(dict.fromkeys(names))


def _networks(cloud: Cloud) -> Iterable[str]:
    for name, network in cloud.networks.items():
        if name != EXTERNAL:
            yield from (str(cidr) for cidr in (*network.prefixes, network.cidr6) if cidr)


def _machines(cloud: Cloud) -> Iterable[str]:
    yield cloud.vip
    yield from (str(each.address) for each in cloud.public_vips)
    for host in cloud.hosts:
        if EXTERNAL in host.addresses:
            yield str(host.addresses[EXTERNAL])
        if host.bmc:
            yield host.bmc.address
