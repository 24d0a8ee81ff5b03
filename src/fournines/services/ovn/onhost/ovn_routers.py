"""Prints the facts of `fournines.services.ovn.gateway.OvnGateway`.

    ovn_routers.py JSON

The southbound database names one chassis for each router even in a split-brain. So the active routers are read from
this host's own flows.
"""

import contextlib
import json
import re
import sys

from fournines.services.openstack.neutron.onhost.openvswitch_commands import run
from fournines.services.openstack.neutron.onhost.uplinks import query
from fournines.services.ovn.onhost.ovsdb import Row, Server, mapping, uuids

_SOUTH = "OVN_Southbound"
_LOCAL_OUTPUT = 43
"""OVN 25.03's OpenFlow table for ports that reside on this chassis. A flow's cookie is the start of its port's UUID."""


def scheduled(server: Server, chassis: str) -> "dict[str, tuple[str, bool]]":
    """UUID of each gateway port -> (its router, whether it is scheduled to this chassis)."""
    own = [row["_uuid"] for row in server.select(_SOUTH, "Chassis", "_uuid", name=chassis)]
    slots = {
        row["_uuid"][1] for row in server.select(_SOUTH, "HA_Chassis", "_uuid", "chassis") if row["chassis"] in own
    }
    rows = server.select(_SOUTH, "HA_Chassis_Group", "_uuid", "ha_chassis")
    groups = {row["_uuid"][1] for row in rows if slots.intersection(uuids(row["ha_chassis"]))}
    rows = server.select(_SOUTH, "Port_Binding", "_uuid", "ha_chassis_group", "external_ids", type="chassisredirect")
    return {row["_uuid"][1]: (_router(row), not groups.isdisjoint(uuids(row["ha_chassis_group"]))) for row in rows}


def _router(port: Row) -> str:
    return mapping(port["external_ids"]).get("neutron:router_name", str(port["_uuid"][1])).removeprefix("neutron-")


def connect(config: Row) -> Server:
    for address, port in config["servers"]:
        with contextlib.suppress(OSError):
            server = Server((address, port), config, timeout=2)
            if server.state(_SOUTH)["connected"]:
                return server
    sys.exit("no member of the southbound database has quorum")


def active_routers(ports: "dict[str, tuple[str, bool]]") -> "list[str]":
    flows = run("ovs-ofctl", "--timeout=5", "dump-flows", "br-int", f"table={_LOCAL_OUTPUT}")
    cookies = {int(each, 16) for each in re.findall(r"cookie=(0x\w+)", flows)}
    return sorted({router for uuid, (router, _) in ports.items() if int(uuid[:8], 16) in cookies})


def main(config: Row) -> None:
    ports = scheduled(connect(config), config["chassis"])
    routers = {"ready": sorted({router for router, here in ports.values() if here}), "active": active_routers(ports)}
    print(json.dumps((query(*config["monitor"]) or {}) | routers))


if __name__ == "__main__":
    main(json.loads(sys.argv[1]))
