"""Exits 0 when ovs-vswitchd responds and this host's tunnel and external interfaces have a link.

Neither Neutron nor VRRP notices a lost link.
"""

import json
import subprocess
import sys

from fournines.services.onhost.host_links import has_link, interfaces

CONFIGURATION = "/etc/fournines/openvswitch.json"


def main() -> None:
    result = subprocess.run(["ovs-appctl", "-T", "5", "version"], capture_output=True, text=True, check=False)
    if result.returncode:
        sys.exit(f"ovs-vswitchd: {result.stderr.strip()[-300:]}")
    with open(CONFIGURATION) as file:
        bridges = json.load(file)["bridges"]
    found = [name for bridge in bridges for name in interfaces(bridge, bridges[bridge]["address"])]
    if down := [name for name in found if not has_link(name)]:
        sys.exit(f"link down: {', '.join(down)}")


if __name__ == "__main__":
    main()
