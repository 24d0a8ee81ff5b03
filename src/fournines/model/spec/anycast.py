"""Cross-field validation of anycast VIPs, which are routed and so belong to no subnet."""

from __future__ import annotations

from collections.abc import Iterator

from fournines.model.spec.document import Mapping, at, entries, text, words
from fournines.model.spec.problems import Problem
from fournines.model.spec.subnets import cidr_of, ipv4


def is_chosen(root: Mapping) -> bool:
    return text(at(root, "services", "haproxy", "strategy")) == "anycast"


def check(root: Mapping) -> Iterator[Problem]:
    """In place of `public_vip.check`, and of the test that `vip` is inside its subnet."""
    networks = entries(at(root, "networks"))
    subnets = {f"networks.{name}": node for name, (_, node) in networks.items()}
    for where, network in list(subnets.items()):
        subnets |= {f"{where}.racks.{rack}": node for rack, (_, node) in entries(at(network, "racks")).items()}
    subnets |= {f"provider_networks.{name}": it for name, (_, it) in entries(at(root, "provider_networks")).items()}
    seen: set[str] = set()
    for name, (_, network) in networks.items():
        for key in ("vip", "public_vip", "vip6"):
            for word, mark in words(at(network, key)):
                where = f"networks.{name}.{key}"
                if name != "management" or key == "vip6":
                    message = "anycast announces only `vip` and `public_vip` of the management network"
                    yield Problem(mark, f"{where}: {message}; move or remove it", code="FILE-MISPLACED-KEY")
                elif (address := ipv4(word)) is None:
                    continue
                elif word in seen:
                    message = f"{where}: {address} is already the internal VIP; choose a free address"
                    yield Problem(mark, message, code="FILE-ADDRESS-CONFLICT")
                elif (
                    address.is_multicast
                    or address.is_reserved
                    or address.is_link_local
                    or address.packed[0] in (0, 127)
                ):
                    yield Problem(mark, f"{where}: {address} cannot be routed; choose another", code="FILE-BAD-ADDRESS")
                elif inside := [path for path, node in subnets.items() if (cidr := cidr_of(node)) and address in cidr]:
                    message = f"an anycast VIP is routed, but {address} is inside {inside[0]}"
                    yield Problem(mark, f"{where}: {message}; choose one outside all subnets", code="FILE-BAD-ADDRESS")
                seen.add(word)
