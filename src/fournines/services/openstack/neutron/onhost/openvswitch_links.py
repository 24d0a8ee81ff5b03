"""Exit 0 when ovs-vswitchd answers, and this host's interfaces for tunnels and floating addresses have a link.

    host_links.py + openvswitch_links.py

Neutron and VRRP do not notice when one has none.
"""

import json
import subprocess
import sys

from fournines.services.onhost.host_links import has_link, interfaces

CONFIGURATION = "/etc/fournines/openvswitch.json"


def main() -> None:
    answer = subprocess.run(["ovs-appctl", "-T", "5", "version"], capture_output=True, text=True, check=False)
    if answer.returncode:
        sys.exit(f"ovs-vswitchd: {answer.stderr.strip()[-300:]}")
    with open(CONFIGURATION) as file:
        bridges = json.load(file)["bridges"]
    found = [name for bridge in bridges for name in interfaces(bridge, bridges[bridge]["address"])]
    if without := [name for name in found if not has_link(name)]:
        sys.exit(f"without a link: {', '.join(without)}")


if __name__ == "__main__":
    main()
