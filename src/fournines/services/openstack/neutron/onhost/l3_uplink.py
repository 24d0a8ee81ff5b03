"""The uplink monitor: fails routers over when this host's uplink is dead, and isolates them when its tunnels are.

l3-uplink.service runs it on each network host. VRRP sees only the tunnels, so a router would stay active on a host that
cannot reach the external network. When a link is down, the monitor queries its peers by HTTP on the management network
and applies the rules of `l3_uplink_rule.py`. It also spreads new routers, if asked to (`l3_spread_rule.py`).
"""

import contextlib
import json
import re
import subprocess
import sys
import time
from pathlib import Path
from typing import Any

from fournines.services.openstack.neutron.onhost import uplinks
from fournines.services.openstack.neutron.onhost.l3_keepalived import CONFIGURATIONS, keepalived, resign
from fournines.services.openstack.neutron.onhost.l3_spread_rule import Spreader
from fournines.services.openstack.neutron.onhost.l3_uplink_rule import (
    DEAD,
    HEALTHY,
    Debounced,
    served_elsewhere,
    should_isolate,
    to_fail_over,
)

CONFIG = Path("/etc/fournines/l3-uplink.json")
ISOLATED = Path("/run/fournines-routers-closed")
"""Exists while routers of this host are isolated from the external network, and lists their IDs."""


class Uplink:
    """The state of this host's links, and the reactions to it."""

    def __init__(self, config: "dict[str, Any]") -> None:
        self.networks, self._tunnels = uplinks.networks(config), uplinks.Links(*config["tunnel"])
        self._others = [(address, config["port"]) for address in config["others"]]
        self._tunneled = Debounced(DEAD if ISOLATED.exists() else HEALTHY)
        self._spreader = Spreader(list(_routers())) if config.get("spread") else None
        self._served_elsewhere: list[str] = []
        """Routers that a peer served while the tunnels were down. Remembered because VRRP may demote that peer as soon
        as the tunnels are back."""

    def status(self) -> "dict[str, Any]":
        """What peers and `nines status` receive.

        `level`: of the worst uplink. `levels`: of each network, if there are several. `tunnels`: whether they have a
        link. `ready`: IDs of the routers whose keepalived runs here. `serves`: those of them that are active and not
        isolated.
        """
        routers = _routers()
        ready = [router for router in routers if keepalived(router)]
        # The worse of both: when all hosts lose or regain a network, noticing it later must not look better.
        levels = {name: min(each.state.level, each.state.seen) for name, each in self.networks.items()}
        return {
            "level": min(levels.values(), default=HEALTHY),
            **({"levels": levels} if len(levels) > 1 else {}),
            "tunnels": self._tunneled.level == self._tunneled.seen == HEALTHY,
            "ready": ready,
            "serves": [] if ISOLATED.exists() else [router for router in _active(routers) if router in ready],
        }

    def poll(self) -> None:
        """Reads the links once, and reacts."""
        now, was = time.monotonic(), (self._levels(), self._tunneled.level)
        tunnels = self._tunnels.up()
        tunneled = self._tunneled.update(HEALTHY if tunnels else DEAD, now)
        for network in self.networks.values():
            network.poll(now)
        levels = self._levels()
        if was != (levels, tunneled):
            words = ("link down", "link up, gateway unreachable", "healthy")
            uplinks = "; ".join(f"{words[level]} ({name})" for name, level in levels.items())
            print(f"uplink: {uplinks}{'' if tunneled else '; tunnels: link down'}", flush=True)
        if min([tunneled, *levels.values()]) == HEALTHY and not ISOLATED.exists():
            self._spread(now)
            return
        routers = _routers()
        active = _active(routers)
        others = self._query_peers() if routers else []
        if not tunnels:
            # No peer would receive a priority-0 advertisement. Standby routers are isolated too: without
            # advertisements, VRRP makes them active within seconds.
            isolated = ISOLATED.read_text().split() if ISOLATED.exists() else []
            more = [router for router in sorted(routers, key=lambda each: each not in active) if router not in isolated]
            if tunneled == DEAD and more and should_isolate(others):
                # Record them first, so that a restarted monitor knows what to reconnect.
                ISOLATED.write_text("\n".join([*isolated, *more]))
                for router in more:
                    _set_links(router, "down")
            self._served_elsewhere = served_elsewhere(active, others)
            return
        best = {name: max(each.state.level, each.state.seen) for name, each in self.networks.items()}
        outgoing = to_fail_over(active, min(best.values(), default=HEALTHY), others, best)
        if ISOLATED.exists():
            outgoing = served_elsewhere(active, [*others, {"serves": self._served_elsewhere}])
        self._served_elsewhere = []
        if resigned := resign(outgoing):
            print(f"failing over {len(resigned)} routers to other hosts: {', '.join(resigned)}", flush=True)
        if tunneled == HEALTHY and ISOLATED.exists():
            for router in ISOLATED.read_text().split():
                _reconnect(router)
            ISOLATED.unlink()

    def _spread(self, now: float) -> None:
        if self._spreader and self._spreader.due(list(_routers()), now):
            for router in resign(self._spreader.outgoing(self.status(), self._query_peers())):
                print(f"moving the new router {router} to a host with fewer routers", flush=True)

    def _levels(self) -> "dict[str, int]":
        return {name: each.state.level for name, each in self.networks.items()}

    def _query_peers(self) -> "list[dict[str, Any]]":
        """The status of each peer that responds."""
        return [status for other in self._others if (status := uplinks.query(*other))]


def _ip(router: str, *words: str) -> "list[dict[str, Any]]":
    """Runs `ip -json` in the router's namespace."""
    argv = ["ip", "-n", f"qrouter-{router}", "-json", *words]
    done = subprocess.run(argv, capture_output=True, text=True, check=False)
    return json.loads(done.stdout or "[]")


def _set_links(router: str, state: str) -> None:
    """Sets the router's gateway interfaces `up` or `down`. Not the host's link, which may carry other networks."""
    for name in (str(each.get("ifname")) for each in _ip(router, "link", "show")):
        if name.startswith("qg-"):
            _ip(router, "link", "set", name, state)


def _reconnect(router: str) -> None:
    """Brings the gateway interfaces up, and restores the IPv6 addresses and routes that went down with them."""
    _set_links(router, "up")
    with contextlib.suppress(FileNotFoundError):
        written = (CONFIGURATIONS / router / "keepalived.conf").read_text()
        for address, interface in re.findall(r"^ +([\da-f:]+/\d+) dev (qg-\S+)", written, re.MULTILINE):
            # The IPv4 addresses survive, and show whether the router is active here.
            if any(each.get("addr_info") for each in _ip(router, "-4", "address", "show", "dev", interface)):
                _ip(router, "address", "replace", address, "dev", interface, "nodad")
        for route in re.findall(r"^ +(\S.*) no_track protocol static$", written, re.MULTILINE):
            # Fails if the router is standby by now. keepalived then sets the routes along with the addresses.
            _ip(router, "route", "replace", *route.split(), "proto", "static")


def _active(routers: "dict[str, str]") -> "list[str]":
    return [router for router, state in routers.items() if state == "primary"]


def _routers() -> "dict[str, str]":
    """Router -> `primary` or `backup`."""
    found: dict[str, str] = {}
    for state in sorted(CONFIGURATIONS.glob("*/state")):
        # It may have been deleted since.
        with contextlib.suppress(FileNotFoundError):
            found[state.parent.name] = state.read_text().strip()
    return found


def main() -> None:
    config = json.loads(CONFIG.read_text())
    uplink = Uplink(config)
    uplinks.run(config, uplink.networks, uplink.status, uplink.poll)


if __name__ == "__main__":
    sys.exit(main())
