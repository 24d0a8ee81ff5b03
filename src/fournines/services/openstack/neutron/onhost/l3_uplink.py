"""Routers leave a network host whose uplink is dead, and one without tunnels cuts its own off. Runs on each.

    l3_keepalived.py + host_links.py + l3_uplink_rule.py + l3_uplink.py        run by l3-uplink.service

VRRP looks at the tunnels alone: a router stays active on a host from which no packet gets out, and floating addresses
are dark for as long. When all is not well here, the others are asked by HTTP on the management network; what follows is
said in `l3_uplink_rule.py`.
"""

import contextlib
import http.client
import http.server
import json
import re
import subprocess
import sys
import threading
import time
from pathlib import Path
from typing import Any

from fournines.services.onhost.host_links import has_link, interfaces
from fournines.services.openstack.neutron.onhost.l3_keepalived import CONFIGURATIONS, keepalived, say_goodbye
from fournines.services.openstack.neutron.onhost.l3_uplink_rule import (
    DEAD,
    LINK,
    WHOLE,
    Steady,
    leaving,
    others_serve,
    taken,
)

CONFIG = Path("/etc/fournines/l3-uplink.json")
CLOSED = Path("/run/fournines-routers-closed")
"""There while routers of this host are cut off from the external network: their ids."""
LOOK = 0.5
"""Seconds between two looks at the links."""
SILENT = 3.0
"""Seconds after which a gateway that does not answer is silent."""


class Links:
    """Of this host to one network."""

    def __init__(self, bridge: str, address: str) -> None:
        self._where = bridge, address
        self._interfaces: list[str] = []

    def up(self) -> bool:
        if not any(map(has_link, self._interfaces)):
            # Perhaps the bridge has been made anew, with others.
            self._interfaces = interfaces(*self._where)
        return any(map(has_link, self._interfaces))


class Gateway:
    """The external network's, asked each second by ARP, which every gateway answers."""

    def __init__(self, bridge: str, address: str) -> None:
        self._argv = ["arping", "-q", "-f", "-c", "2", "-w", "2", "-I", bridge, address]
        self._answered = time.monotonic()
        threading.Thread(target=self._ask, daemon=True).start()

    def silent(self) -> bool:
        return time.monotonic() - self._answered > SILENT

    def _ask(self) -> None:
        while True:
            begun = time.monotonic()
            # Where there is no memory for a process, there may be some again.
            with contextlib.suppress(OSError):
                if subprocess.run(self._argv, capture_output=True, check=False).returncode == 0:
                    self._answered = time.monotonic()
            time.sleep(max(0.0, begun + 1 - time.monotonic()))


class Uplink:
    """What this host knows of itself, and does about it."""

    def __init__(self, config: "dict[str, Any]") -> None:
        self._external, self._tunnels = Links(*config["external"]), Links(*config["tunnel"])
        self._gateway = Gateway(config["external"][0], config["gateway"]) if config["gateway"] else None
        self._others = [(address, config["port"]) for address in config["others"]]
        self._level, self._tunneled = Steady(WHOLE), Steady(DEAD if CLOSED.exists() else WHOLE)
        self._taken: list[str] = []
        """Routers that were active elsewhere while the tunnels had no link. When the two hosts hear each other again,
        VRRP may have the other one step back."""

    def told(self) -> "dict[str, Any]":
        """{level, tunnels: whether they have a link, ready: ids of the routers that this host could be active for,
        serves: of those that it is, and that are not cut off}."""
        routers = _routers()
        ready = [router for router in routers if keepalived(router)]
        return {
            # Where all lose a network, or have it again, nobody is better for the second that he notices it later.
            "level": min(self._level.level, self._level.seen),
            "tunnels": self._tunneled.level == self._tunneled.seen == WHOLE,
            "ready": ready,
            "serves": [] if CLOSED.exists() else [router for router in _active(routers) if router in ready],
        }

    def look(self) -> None:
        """Once, and do what follows."""
        now, was = time.monotonic(), (self._level.level, self._tunneled.level)
        tunnels = self._tunnels.up()
        tunneled = self._tunneled.see(WHOLE if tunnels else DEAD, now)
        seen = DEAD if not self._external.up() else LINK if self._gateway and self._gateway.silent() else WHOLE
        level = self._level.see(seen, now)
        if was != (level, tunneled):
            uplink = ("is dead", "has a link, and its gateway is silent", "is whole")[level]
            print(f"the uplink {uplink}{'' if tunneled else '; the tunnels have no link'}", flush=True)
        if level == tunneled == WHOLE and not CLOSED.exists():
            return
        routers = _routers()
        active = _active(routers)
        others = self._ask() if routers else []
        if not tunnels:
            # Nobody would hear a goodbye. Those that are only ready are cut off too: VRRP hears nobody, and makes them
            # active in some seconds.
            closed = CLOSED.read_text().split() if CLOSED.exists() else []
            more = [router for router in sorted(routers, key=lambda each: each not in active) if router not in closed]
            if tunneled == DEAD and more and others_serve(others):
                # First: nobody else would know what to connect again.
                CLOSED.write_text("\n".join([*closed, *more]))
                for router in more:
                    _set_links(router, "down")
            self._taken = taken(active, others)
            return
        left = leaving(active, max(level, seen), others)
        if CLOSED.exists():
            left = taken(active, [*others, {"serves": self._taken}])
        self._taken = []
        if told := say_goodbye(left):
            print(f"{len(told)} routers are left to other hosts: {', '.join(told)}", flush=True)
        if tunneled == WHOLE and CLOSED.exists():
            for router in CLOSED.read_text().split():
                _connect(router)
            CLOSED.unlink()

    def _ask(self) -> "list[dict[str, Any]]":
        """What the others say."""
        return [said for other in self._others if (said := _ask(*other))]


def _ip(router: str, *words: str) -> "list[dict[str, Any]]":
    """What `ip` shows in that router's namespace."""
    argv = ["ip", "-n", f"qrouter-{router}", "-json", *words]
    done = subprocess.run(argv, capture_output=True, text=True, check=False)
    return json.loads(done.stdout or "[]")


def _set_links(router: str, state: str) -> None:
    """`up` or `down`, to the external network. The host's own link may carry more than that."""
    for name in (str(each.get("ifname")) for each in _ip(router, "link", "show")):
        if name.startswith("qg-"):
            _ip(router, "link", "set", name, state)


def _connect(router: str) -> None:
    """With the routes that went with the link, or could not be set without it."""
    _set_links(router, "up")
    with contextlib.suppress(FileNotFoundError):
        written = (CONFIGURATIONS / router / "keepalived.conf").read_text()
        for route in re.findall(r"^ +(\S.*) no_track protocol static$", written, re.MULTILINE):
            # Refused where another host has its addresses by now, and keepalived will set them with these.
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


def _ask(address: str, port: int) -> "dict[str, Any] | None":
    """What another host says of itself, as `Uplink.told`; None: nothing."""
    connection = http.client.HTTPConnection(address, port, timeout=1)
    try:
        connection.request("GET", "/")
        return json.loads(connection.getresponse().read())
    except (OSError, http.client.HTTPException, ValueError):
        return None
    finally:
        connection.close()


def _serve(uplink: Uplink, address: str, port: int) -> None:
    class Handler(http.server.BaseHTTPRequestHandler):
        timeout = 5

        def do_GET(self) -> None:
            body = json.dumps(uplink.told()).encode()
            self.send_response(200)
            self.send_header("Content-Length", str(len(body)))
            self.end_headers()
            self.wfile.write(body)

        def log_message(self, format: str, *args: object) -> None:
            """Of no interest."""

    server = http.server.ThreadingHTTPServer((address, port), Handler)
    threading.Thread(target=server.serve_forever, daemon=True).start()


def main() -> None:
    config = json.loads(CONFIG.read_text())
    uplink = Uplink(config)
    _serve(uplink, config["address"], config["port"])
    while True:
        uplink.look()
        time.sleep(LOOK)


if __name__ == "__main__":
    sys.exit(main())
