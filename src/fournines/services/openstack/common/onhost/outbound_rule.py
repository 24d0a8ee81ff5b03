"""Where a service may connect when a customer chose the address."""

from collections.abc import Iterable
from ipaddress import IPv4Address, IPv6Address, ip_address, ip_network

_NAT64 = ip_network("64:ff9b::/96")


def canonical(address: str) -> IPv4Address | IPv6Address:
    """The address, or the IPv4 address to which an IPv6 form leads. Raises ValueError."""
    found = ip_address(address.partition("%")[0])
    if isinstance(found, IPv4Address):
        return found
    if found in _NAT64:
        return IPv4Address(found.packed[-4:])
    return found.ipv4_mapped or found.sixtofour or found


def verdict(address: str, port: int, rules: Iterable[tuple[str, int, bool]]) -> bool | None:
    """That of the first (network, port or 0 for any, verdict) that matches; None if none does."""
    target = canonical(address)
    return next(
        (allows for network, only, allows in rules if only in (0, port) and target in ip_network(network)), None
    )


def may_connect(address: str, port: int, rules: Iterable[tuple[str, int, bool]]) -> bool:
    """Invariant: without a rule, only a public unicast address passes, however it is written."""
    decided = verdict(address, port, rules)
    if decided is not None:
        return decided
    target = canonical(address)
    if isinstance(target, IPv6Address) and target.is_site_local:
        return False
    return target.is_global and not target.is_multicast and not target.is_reserved
