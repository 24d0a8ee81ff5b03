"""Withdraws this gateway around a restart of its switch. JSON: see `switch_restart.py`.

ovn_handover.py JSON move       withdraw, and wait until Neutron has rescheduled the routers
ovn_handover.py JSON moved      exit 0 if no router is active here, or one could not move
ovn_handover.py JSON offer      undo `move`
ovn_handover.py JSON standing   exit 0 if that is done, and this host is a standby again
"""

import json
import sys

from fournines.polling import wait_empty
from fournines.services.openstack.neutron.onhost.handover_rule import movable
from fournines.services.openstack.neutron.onhost.l3_uplink_rule import HEALTHY
from fournines.services.openstack.neutron.onhost.uplinks import query
from fournines.services.ovn.onhost.ovn_candidacy import RESTARTING, mark, offered
from fournines.services.ovn.onhost.ovn_routers import active_routers, connect, scheduled
from fournines.services.ovn.onhost.ovsdb import Row, Server

_MOVE_S = 120
_MAX_GATEWAYS = 5
"""Of one router, in Neutron."""


def _ready(server: Server, chassis: str) -> "set[str]":
    return {router for router, here in scheduled(server, chassis).values() if here}


def moved(config: Row) -> str:
    server = connect(config)
    active = active_routers(scheduled(server, config["chassis"]))
    ready = {address: _ready(server, chassis) for chassis, address in config["peers"].items()}
    peers = [
        status | {"ready": routers}
        for address, routers in ready.items()
        if (status := query(address, config["monitor"][1], timeout=3)) and status["offered"]
    ]
    # A gateway withdraws from all its routers or none, and one without a standby would be served nowhere.
    if active and movable(active, query(*config["monitor"]) or {"level": HEALTHY}, peers) == active:
        return f"still active here: {', '.join(active)}"
    return ""


def move(config: Row) -> str:
    if moved(config):
        mark(RESTARTING, True)
    return wait_empty(lambda: moved(config), _MOVE_S, 1) or ""


def offer(_: Row) -> str:
    mark(RESTARTING, False)
    return ""


def standing(config: Row) -> str:
    if RESTARTING.exists():
        return "this gateway is withdrawn"
    if not offered() or len(config["peers"]) >= _MAX_GATEWAYS:
        return ""
    ports = scheduled(connect(config), config["chassis"]).values()
    return "Neutron has scheduled no router here" if ports and not any(here for _, here in ports) else ""


if __name__ == "__main__":
    actions = {"move": move, "moved": moved, "offer": offer, "standing": standing}
    sys.exit(actions[sys.argv[2]](json.loads(sys.argv[1])) or 0)
