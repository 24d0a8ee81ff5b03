"""The allocation pool for floating IPs on the external network."""

from __future__ import annotations

from collections.abc import Iterable
from ipaddress import IPv4Address, IPv4Network

from fournines.model import Cloud
from fournines.model.names import EXTERNAL


def floating(cloud: Cloud) -> tuple[IPv4Address, IPv4Address]:
    """The first and last floating IP: from the cloud file, else the longest range that no host or gateway uses."""
    network = cloud.networks[EXTERNAL]
    taken = [host.addresses[EXTERNAL] for host in cloud.hosts if EXTERNAL in host.addresses]
    taken += [network.gateway] if network.gateway else []
    return network.floating or free_range(network.cidr, taken)


def free_range(network: IPv4Network, taken: Iterable[IPv4Address]) -> tuple[IPv4Address, IPv4Address]:
    """The first and last address of the longest free range of host addresses. Raises ValueError if none is free."""
    first, last = int(network.network_address) + 1, int(network.broadcast_address) - 1
    used = sorted({int(address) for address in taken if address in network})
    runs = [
        (low + 1, high - 1)
        for low, high in zip([first - 1, *used], [*used, last + 1], strict=True)
        if high - low > 1 and low + 1 <= last and high - 1 >= first
    ]
    if not runs:
        raise ValueError(f"no address of {network} is free")
    low, high = max(runs, key=lambda run: run[1] - run[0])
    return IPv4Address(low), IPv4Address(high)
