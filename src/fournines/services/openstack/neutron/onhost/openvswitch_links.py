"""Exits 0 when ovs-vswitchd responds and this host's interfaces for tunnels and physical networks have a link.

Neither Neutron nor VRRP notices a lost link.
"""

import json
import sys

from fournines.commands import output_of
from fournines.services.onhost.host_links import INTERFACES, has_link, interfaces

CONFIGURATION = "/etc/fournines/openvswitch.json"
UNIT = "ovs-vswitchd.service"


def main() -> None:
    output_of("ovs-appctl", "-T", "5", "version")
    with open(CONFIGURATION) as file:
        wanted = json.load(file)
    bridges = wanted["bridges"]
    found: list[str] = []
    for bridge, each in bridges.items():
        found += interfaces(bridge, each["address"]) or sys.exit(f"link down: no interface has {each['address']}")
    for bridge, each in wanted.get("devices", {}).items():
        if each["device"] not in interfaces(bridge, ""):
            sys.exit(f"{each['device']} is not in {bridge}: it is missing, or had an address when {UNIT} started")
        if int((INTERFACES / each["device"] / "mtu").read_text()) < each["mtu"]:
            sys.exit(f"{each['device']} does not have the MTU {each['mtu']}")
        found.append(each["device"])
    if down := [name for name in found if not has_link(name)]:
        sys.exit(f"link down: {', '.join(down)}")


if __name__ == "__main__":
    main()
