"""Prints this host's routers as JSON; the keys are documented in `NeutronL3`.

keepalived assigns a router's addresses only on the active host. They are read from the router's namespace, because the
state file on disk is stale after a power loss.
"""

import json
import os
import subprocess
import sys
from concurrent.futures import ThreadPoolExecutor
from typing import Any

from fournines.services.openstack.neutron.onhost.l3_keepalived import keepalived

_NAMESPACES = "/run/netns"
_PREFIX = "qrouter-"
_VRRP_PREFIX = "169.254.0."
"""Of the address that every active HA router has, even without interfaces or with IPv6 only."""


def is_active(interfaces: "list[dict[str, Any]]") -> bool:
    """Whether the router has its VRRP address, or an IPv4 address on an internal or gateway interface."""
    return any(
        str(each.get("ifname", "")).startswith(("qr-", "qg-")) or address["local"].startswith(_VRRP_PREFIX)
        for each in interfaces
        for address in each.get("addr_info", [])
        if address.get("family") == "inet"
    )


def namespaces() -> "list[str]":
    """The routers that have a namespace on this host."""
    names = os.listdir(_NAMESPACES) if os.path.isdir(_NAMESPACES) else []
    return sorted(name.removeprefix(_PREFIX) for name in names if name.startswith(_PREFIX))


def _interfaces(router: str) -> "list[dict[str, Any]] | None":
    """None if the namespace is gone. Exits if it is unreadable, since a partial list would pass for a whole one."""
    argv = ["ip", "-n", _PREFIX + router, "-json", "address", "show"]
    result = subprocess.run(argv, capture_output=True, text=True, check=False, timeout=20)
    if result.returncode == 0:
        return json.loads(result.stdout or "[]")
    # EINVAL: only the mount point exists, as it does during creation and deletion.
    if "Invalid argument" not in result.stderr and router in namespaces():
        sys.exit(f"router {router}: {result.stderr.strip()}")
    return None


def main() -> None:
    routers = namespaces()
    with ThreadPoolExecutor(8) as pool:
        found = {it: own for it, own in zip(routers, pool.map(_interfaces, routers), strict=True) if own is not None}
    active = [router for router, own in found.items() if is_active(own)]
    print(json.dumps({"ready": list(found), "active": active, "vrrp": list(filter(keepalived, found))}))


if __name__ == "__main__":
    main()
