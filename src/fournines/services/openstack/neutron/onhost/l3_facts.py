"""Prints this host's routers as JSON; the keys are documented in `NeutronL3`.

keepalived assigns a router's addresses only on the active host. They are read from the router's namespace, because the
state file on disk is stale after a power loss.
"""

import json
import os
import subprocess
from typing import Any

_NAMESPACES = "/run/netns"
_PREFIX = "qrouter-"


def is_active(interfaces: "list[dict[str, Any]]") -> bool:
    """Whether an internal or gateway interface of the router has an IPv4 address."""
    return any(
        address.get("family") == "inet"
        for each in interfaces
        if str(each.get("ifname", "")).startswith(("qr-", "qg-"))
        for address in each.get("addr_info", [])
    )


def main() -> None:
    names = os.listdir(_NAMESPACES) if os.path.isdir(_NAMESPACES) else []
    ready: list[str] = []
    active: list[str] = []
    for name in sorted(names):
        if name.startswith(_PREFIX):
            result = subprocess.run(
                ["ip", "-n", name, "-json", "address", "show"], capture_output=True, text=True, check=False, timeout=5
            )
            if result.returncode == 0:
                router = name[len(_PREFIX) :]
                ready.append(router)
                if is_active(json.loads(result.stdout or "[]")):
                    active.append(router)
    print(json.dumps({"ready": ready, "active": active}))


if __name__ == "__main__":
    main()
