"""What the uplink monitors of both backends share: the state of this host's links, and its exchange with peers."""

import http.client
import http.server
import json
import threading
import time
from collections.abc import Callable
from typing import Any

from fournines.services.onhost.host_links import has_link, interfaces
from fournines.services.openstack.neutron.onhost.l3_gateway import Gateway, UnnumberedGateway, remove_ports
from fournines.services.openstack.neutron.onhost.l3_uplink_rule import DEAD, HEALTHY, LINK_ONLY, Debounced

Status = Callable[[], "dict[str, Any]"]
POLL_S = 0.5
"""Seconds between polls of the links."""


class Links:
    """This host's interfaces on one network."""

    def __init__(self, bridge: str, address: str) -> None:
        self._where = bridge, address
        self._interfaces: list[str] = []

    def up(self) -> bool:
        if not any(map(has_link, self._interfaces)):
            # The bridge may have been recreated with other ports.
            self._interfaces = interfaces(*self._where)
        return any(map(has_link, self._interfaces))


class Network:
    """This host's uplink to one network."""

    def __init__(self, links: Links, gateway: "Gateway | None") -> None:
        self._links, self.gateway, self.state = links, gateway, Debounced(HEALTHY)

    def poll(self, now: float) -> None:
        silent = self.gateway and self.gateway.unreachable()
        self.state.update(DEAD if not self._links.up() else LINK_ONLY if silent else HEALTHY, now)


def networks(config: "dict[str, Any]") -> "dict[str, Network]":
    found: dict[str, Network] = {}
    if "external" in config:
        gateway = Gateway(config["external"][0], config["gateway"]) if config["gateway"] else None
        found["external"] = Network(Links(*config["external"]), gateway)
    for name, each in config.get("unnumbered", {}).items():
        gateway = UnnumberedGateway(each["bridge"], each["gateway"], each["vlan"]) if each["gateway"] else None
        found[name] = Network(Links(each["bridge"], ""), gateway)
    return found


def query(address: str, port: int, timeout: float = 1) -> "dict[str, Any] | None":
    """A peer's status, or None if it does not respond."""
    connection = http.client.HTTPConnection(address, port, timeout=timeout)
    try:
        connection.request("GET", "/")
        return json.loads(connection.getresponse().read())
    except (OSError, http.client.HTTPException, ValueError):
        return None
    finally:
        connection.close()


def _serve(status: Status, address: str, port: int) -> None:
    class Handler(http.server.BaseHTTPRequestHandler):
        timeout = 5

        def do_GET(self) -> None:
            body = json.dumps(status()).encode()
            self.send_response(200)
            self.send_header("Content-Length", str(len(body)))
            self.end_headers()
            self.wfile.write(body)

        def log_message(self, format: str, *args: object) -> None:
            """Suppresses the access log."""

    server = http.server.ThreadingHTTPServer((address, port), Handler)
    threading.Thread(target=server.serve_forever, daemon=True).start()


def run(config: "dict[str, Any]", watched: "dict[str, Network]", status: Status, poll: "Callable[[], None]") -> None:
    """Serves `status` and calls `poll`, for ever."""
    gateways = (each.gateway for each in watched.values())
    remove_ports(keep=[each.port for each in gateways if isinstance(each, UnnumberedGateway)])
    _serve(status, config["address"], config["port"])
    while True:
        poll()
        time.sleep(POLL_S)
