"""Hands this host's routers over around a restart of its switch. JSON: {address, others, port} of the uplink monitors.

l3_handover.py JSON move       fail over each active router that has a ready standby
l3_handover.py JSON moved      exit 0 if no such router is left
l3_handover.py JSON standing   exit 0 if keepalived runs again for every router
"""

import json
import sys
import time
from typing import Any

from fournines.services.openstack.neutron.onhost.handover_rule import movable
from fournines.services.openstack.neutron.onhost.l3_facts import namespaces
from fournines.services.openstack.neutron.onhost.l3_keepalived import CONFIGURATIONS, keepalived, primaries, resign
from fournines.services.openstack.neutron.onhost.l3_uplink_rule import HEALTHY
from fournines.services.openstack.neutron.onhost.openvswitch_commands import run
from fournines.services.openstack.neutron.onhost.uplinks import query

AT_ONCE = 8
"""Routers that fail over at a time: each one loads the agent on its new host."""
_TAKEOVER_S = 30


def _peers(config: "dict[str, Any]") -> "list[dict[str, Any]]":
    return [status for address in config["others"] if (status := query(address, config["port"], timeout=3))]


def _agent_runs() -> bool:
    return bool(run("systemctl", "is-active", "neutron-l3-agent.service", check=False))


def _movable(config: "dict[str, Any]") -> "list[str]":
    # Only the agent would start keepalived again.
    if not (active := primaries()) or not _agent_runs():
        return []
    return movable(active, query(config["address"], config["port"], timeout=3) or {"level": HEALTHY}, _peers(config))


def move(config: "dict[str, Any]") -> str:
    """Stops at a batch that no peer takes over. Routers that appear meanwhile stay."""
    left = set(primaries())
    while batch := [router for router in _movable(config) if router in left][:AT_ONCE]:
        left -= set(batch)
        waiting, end = set(resign(batch)), time.monotonic() + _TAKEOVER_S
        while waiting:
            if time.monotonic() > end:
                return f"no other host has taken over the routers {', '.join(sorted(waiting))}"
            time.sleep(0.5)
            waiting &= set(namespaces()) - {router for peer in _peers(config) for router in peer["serves"]}
    return ""


def moved(config: "dict[str, Any]") -> str:
    return f"still active here: {', '.join(left)}" if (left := _movable(config)) else ""


def standing(_: "dict[str, Any]") -> str:
    down = [it for it in namespaces() if (CONFIGURATIONS / it / "keepalived.conf").exists() and not keepalived(it)]
    return f"keepalived does not run for the routers {', '.join(down)}" if down and _agent_runs() else ""


if __name__ == "__main__":
    sys.exit({"move": move, "moved": moved, "standing": standing}[sys.argv[2]](json.loads(sys.argv[1])) or 0)
