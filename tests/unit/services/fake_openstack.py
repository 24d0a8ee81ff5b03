"""One fake HTTP server for the parts of Keystone, Nova, Masakari and the compute agent that instance HA uses."""

from __future__ import annotations

import http.server
import json
from collections.abc import Callable
from typing import Any
from urllib.parse import parse_qs, urlparse

G1 = {"name": "g1", "uuid": "u1", "failover_segment_id": "s", "on_maintenance": False}
LONG_AGO = "2026-01-01T00:00:00Z"
NOVAS_STOP = "Nova stops a guest whose process has ended"
GUEST = {
    "id": "a",
    "OS-EXT-SRV-ATTR:host": "g1",
    "OS-EXT-STS:task_state": None,
    "OS-EXT-STS:vm_state": "active",
    "updated": LONG_AGO,
}


class There(http.server.ThreadingHTTPServer):
    daemon_threads = True

    def __init__(self) -> None:
        super().__init__(("127.0.0.1", 0), Handler)
        self.segments: list[dict[str, Any]] = [{"uuid": "s", "name": "fournines", "enabled": True}]
        self.hosts: list[dict[str, Any]] = [dict(G1)]
        self.notifications: list[dict[str, Any]] = []
        self.guests: list[dict[str, Any]] = [dict(GUEST)]
        self.just_moved: list[dict[str, Any]] = []
        """Guests that have moved but are still listed for their old host."""
        self.records: list[dict[str, Any]] = []
        """Nova's migration records of evacuations."""
        self.services: list[dict[str, Any]] = []
        self.migrating_to: list[str] = []
        """Hosts that guests are being live-migrated to."""
        self.actions: list[str] = ["create"]
        """The instance actions of every guest, newest first."""
        self.before: Callable[[], object] = lambda: None
        """Called before each GET."""
        self.write_status = 0
        """HTTP status for every write request; 1: close the connection instead."""
        self.truncates = False
        """Truncate responses, as when HAProxy loses its backend."""
        self.writes: list[tuple[str, str, Any]] = []
        self.versions: list[str] = []
        """The microversion of each write request."""
        self.lists_down_cells = False
        """The current request uses the microversion that lists the services of down cells."""

    @property
    def config(self) -> dict[str, Any]:
        url = f"http://127.0.0.1:{self.server_port}"
        common = {"ca": None, "user": "nova", "password": "", "secret": "", "keystone": url, "interval": 1, "fall": 6}
        common |= {"refused": {}, "ceph": ["false"], "timeout": 1}
        return common | {"nova": url, "masakari": url, "hosts": {"g1": "127.0.0.1"}, "most": 2}

    def add_notification(self, status: str, event: str = "STOPPED") -> None:
        self.notifications.append({"status": status, "payload": {"event": event}})

    def bodies(self) -> list[Any]:
        """The bodies of all write requests."""
        return [body for _, _, body in self.writes]

    def respond(self, path: str, query: dict[str, list[str]]) -> object:
        match path.strip("/").split("/"):
            case [""]:
                return {}
            case ["segments"]:
                return {"segments": self.segments}
            case ["segments", "s", "hosts"]:
                return {"hosts": self.hosts}
            case ["notifications"]:
                return {"notifications": [each for each in self.notifications if [each["status"]] == query["status"]]}
            case ["os-services"]:
                return {
                    "services": [each for each in self.services if each["status"] != "UNKNOWN" or self.lists_down_cells]
                }
            case ["os-migrations"]:
                return {"migrations": [each for each in self.records if [each["status"]] == query["status"]]}
            case ["servers", "detail"]:
                there = [each for each in self.guests if [each["OS-EXT-SRV-ATTR:host"]] == query["host"]]
                there, limit = there + self.just_moved, int(query["limit"][0])
                start = [each["id"] for each in there].index(query["marker"][0]) + 1 if "marker" in query else 0
                page = there[start : start + limit]
                return {"servers": page, "servers_links": [{"rel": "next"}] * (len(page) == limit)}
            case ["servers", _, "os-instance-actions"]:
                automatic = {"action": "stop", "user_id": None}
                logged = [
                    automatic if each == NOVAS_STOP else {"action": each, "user_id": "u"} for each in self.actions
                ]
                return {"instanceActions": logged}
            case ["servers", _, "migrations"]:
                return {"migrations": [{"dest_compute": each} for each in self.migrating_to]}
            case ["servers", name]:
                return next(({"server": each} for each in self.guests if each["id"] == name), None)
            case _:
                raise AssertionError(path)


class Handler(http.server.BaseHTTPRequestHandler):
    server: There  # pyright: ignore[reportIncompatibleVariableOverride]

    def do_GET(self) -> None:
        self.server.before()
        url = urlparse(self.path)
        self.server.lists_down_cells = self.headers.get("OpenStack-API-Version") == "compute 2.69"
        found = self.server.respond(url.path, parse_qs(url.query))
        self.reply(404 if found is None else 200, found)

    def do_POST(self) -> None:
        body = json.loads(self.rfile.read(int(self.headers.get("Content-Length") or 0)) or b"null")
        if self.path == "/auth/tokens":
            self.reply(201, {})
            return
        self.server.writes.append((self.command, self.path, body))
        self.server.versions.append(self.headers.get("OpenStack-API-Version") or "")
        if self.server.write_status == 1:
            self.close_connection = True
        else:
            self.reply(self.server.write_status or 202, {})

    def do_PUT(self) -> None:
        self.do_POST()

    def do_DELETE(self) -> None:
        self.do_POST()

    def reply(self, status: int, body: object) -> None:
        data = json.dumps(body).encode()
        self.send_response(status)
        self.send_header("X-Subject-Token", "token")
        self.send_header("Content-Length", str(len(data)))
        self.end_headers()
        self.wfile.write(data[:-1] if self.server.truncates else data)

    def log_message(self, format: str, *args: object) -> None:
        pass
