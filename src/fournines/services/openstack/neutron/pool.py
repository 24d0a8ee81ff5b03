"""The allocation pools of provider networks."""

from __future__ import annotations

from collections.abc import Iterable
from ipaddress import IPv4Address, IPv4Network, IPv6Address, IPv6Network

from fournines.model.cloud import Cloud
from fournines.model.networks import ProviderNetwork


def pool(cloud: Cloud, network: ProviderNetwork) -> tuple[IPv4Address, IPv4Address]:
    """The first and last address: from the cloud file, else the longest range without a host, gateway or VIP."""
    taken = [address for host in cloud.hosts for address in host.addresses.values()]
    taken += [each.address for each in cloud.public_vips if isinstance(each.address, IPv4Address)]
    taken += [each.gateway for each in (network, *cloud.networks.values()) if each.gateway]
    return network.pool or free_range(network.cidr, taken)


def pool6(prefix: IPv6Network, gateway: IPv6Address | None) -> tuple[IPv6Address, IPv6Address]:
    """The longer side of the gateway. SLAAC ignores the pool, but Neutron refuses a gateway inside it."""
    first, last = prefix[1], prefix[-1]
    if gateway is None or gateway not in prefix:
        return first, last
    return (gateway + 1, last) if int(last) - int(gateway) > int(gateway) - int(first) else (first, gateway - 1)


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
