"""Moves an interface's addresses and routes to its bridge, or back."""

import re
from typing import Any

from fournines.services.onhost import networkd
from fournines.services.openstack.neutron.onhost.openvswitch_commands import global_addresses, run

_NOT_ACCEPTED = re.compile(r"\\|\b(linkdown|dead|(rt_)?offload|(rt_)?trap|nhid \d+)\b|(?<=\d)sec\b")
"""What `ip route` prints, but does not read."""


def routes_of(interface: str) -> "list[tuple[str, str]]":
    """(family, route) in all tables, except those that follow from addresses. Routes to gateways come first."""
    found = [
        (family, " ".join(_NOT_ACCEPTED.sub(" ", line).split()) + " ")
        for family in ("-4", "-6")
        for line in run("ip", "-oneline", family, "route", "show", "table", "all", check=family == "-4").splitlines()
        if f" dev {interface} " in line and " proto kernel " not in line
    ]
    return sorted(found, key=lambda each: " via " in each[1])


def move_addresses(link: "dict[str, Any]", target: str, first: str = "") -> None:
    """`first`: an address with its prefix, which precedes the others."""
    source = link["ifname"]
    others = [each for each in global_addresses(link) if each["local"] != first.partition("/")[0]]
    routes = routes_of(source)
    networkd.unmanage(source, target)
    for family, route in reversed(routes):
        run("ip", family, "route", "delete", *route.split(), check=False)
    run("ip", "address", "flush", "dev", source, "scope", "global")
    if first:
        run("ip", "address", "replace", first, "brd", "+", "dev", target)
    for each in others:
        # A tentative address cannot be a route's source.
        usable = ["nodad"] if ":" in each["local"] else []
        run("ip", "address", "replace", f"{each['local']}/{each['prefixlen']}", "dev", target, *usable)
    for family, route in routes:
        # Not `replace`, which would remove another interface's route of the same metric.
        moved = route.replace(f" dev {source} ", f" dev {target} ")
        try:
            run("ip", family, "route", "append", *moved.split())
        except SystemExit as error:
            print(f"a route was not moved: {error}")
