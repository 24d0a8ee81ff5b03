"""Nova 31's and Placement's APIs for moving guests, with the scheduler's group filters and a virtual clock."""

from __future__ import annotations

from dataclasses import dataclass, field
from datetime import UTC, datetime
from types import SimpleNamespace
from typing import Any
from urllib.parse import parse_qsl


@dataclass
class Server:
    id: str
    status: str = "ACTIVE"
    power: int = 1
    task: str | None = None
    host: str = "g1"
    group: str = ""
    """The group's policy, which is also its name."""
    zone: str | None = None
    specs: dict[str, str] = field(default_factory=dict)
    tpm: bool = False
    seconds: float = 20
    """How long its task or migration takes."""
    outcome: str = "completed"
    """Of a live migration: Nova's final status; `refused`; `stalls`; or `hangs`, which ignores an abort."""


def now() -> str:
    return datetime.now(UTC).strftime("%Y-%m-%dT%H:%M:%S")


class FakeNova:
    def __init__(self, **room: int) -> None:
        """`room`: host -> the number of guests that it can hold."""
        self.room, self.clock, self.peak = room, 0.0, 0
        healthy = {"status": "enabled", "state": "up", "disabled_reason": None}
        self.services = {host: {"id": host, "host": host, "zone": f"z-{host}", **healthy} for host in room}
        self.servers: dict[str, Server] = {}
        self.records: list[dict[str, Any]] = []
        self.aggregates: list[dict[str, Any]] = []
        self.actions: list[tuple[str, dict[str, Any]]] = []

    def add(self, names: str, *values: Any, **more: Any) -> None:
        self.servers |= {name: Server(name, *values, **more) for name in names.split()}

    def hosts(self) -> dict[str, str]:
        return {name: each.host for name, each in self.servers.items()}

    def record(self, guest: str, kind: str, status: str, source: str, to: str | None) -> None:
        counters = {f"{a}_{b}_bytes": 0 for a in ("memory", "disk") for b in ("processed", "remaining")}
        found = {"id": len(self.records), "instance_uuid": guest, "migration_type": kind, "status": status}
        self.records.append({**found, "source_compute": source, "dest_compute": to, "updated_at": now(), **counters})

    def monotonic(self) -> float:
        return self.clock

    def sleep(self, seconds: float) -> None:
        self.clock += 10
        for server in self.servers.values():
            if server.task not in (None, "migrating", "rebuilding") and self.clock > server.seconds:
                server.task, server.seconds = None, 20
        active = [each for each in self.records if each["status"] in ("queued", "running")]
        self.peak = max(self.peak, len(active))
        for record in active[:1]:
            server, record["status"] = self.servers[record["instance_uuid"]], "running"
            record["memory_processed_bytes"] += 10 * (server.outcome not in ("stalls", "hangs"))
            if record["memory_processed_bytes"] >= server.seconds + 10:
                record["status"] = server.outcome
            elif record["memory_processed_bytes"] >= server.seconds:
                server.task = None
                server.host = record["dest_compute"] if server.outcome == "completed" else server.host

    def request(self, path: str, method: str, json: Any, microversion: str) -> Any:
        body = self.answer(method, path, json, microversion)
        status = body if isinstance(body, int) else 200
        return SimpleNamespace(status_code=status, text="", json=lambda: body, raise_for_status=lambda: None)

    def answer(self, method: str, url: str, body: Any, version: str) -> Any:
        path, _, query = url.partition("?")
        match method, path.split("/")[1:]:
            case "PUT", ["os-services", host]:
                self.services[host] |= {"disabled_reason": None, **body}
            case "POST", ["servers", name, "action"]:
                return self._act(self.servers[name], body, version)
            case "DELETE", ["servers", name, "migrations", number]:
                if self.servers[name].outcome != "hangs":
                    self.servers[name].task, self.records[int(number)]["status"] = None, "cancelled"
            case _, parts:
                return self._get(parts, dict(parse_qsl(query)))
        return {}

    def _get(self, parts: list[str], query: dict[str, str]) -> dict[str, Any]:
        match parts:
            case ["servers", "detail"]:
                return {"servers": [self.shown(name) for name, host in self.hosts().items() if host == query["host"]]}
            case ["servers", name]:
                return {"server": self.shown(name)}
            case ["servers", name, "migrations"]:
                own = (each for each in self.records if each["instance_uuid"] == name)
                return {"migrations": [each for each in own if each["status"] in ("queued", "running")]}
            case ["servers", _, "os-instance-actions"]:
                return {"instanceActions": [{"action": "create"}]}
            case ["os-migrations"]:
                found = [each for each in self.records if all(each.get(key, to) == to for key, to in query.items())]
                return {"migrations": found[::-1][: int(query.get("limit", 1000))]}
            case ["os-server-groups", name]:
                members = [each.id for each in self.servers.values() if each.group == name]
                return {"server_group": {"name": name, "policy": name, "rules": {}, "members": members}}
        memory = {host: {"capacity": room, "used": self._used(host)} for host, room in self.room.items()}
        return {
            "os-services": {"services": [*self.services.values()]},
            "os-aggregates": {"aggregates": self.aggregates},
            "allocations": {"allocations": {"g1": {"resources": {"MEMORY_MB": 1}}}},
            "resource_providers": {"resource_providers": [{"uuid": host, "name": f"{host}.test"} for host in memory]},
            "allocation_candidates": {
                "provider_summaries": {host: {"resources": {"MEMORY_MB": each}} for host, each in memory.items()}
            },
        }[parts[0]]

    def shown(self, name: str) -> dict[str, Any]:
        server = self.servers[name]
        return {
            "id": name,
            "name": name,
            "status": server.status,
            "updated": "2020-01-01T00:00:00Z",
            "OS-EXT-STS:vm_state": server.status.lower(),
            "OS-EXT-STS:task_state": server.task,
            "OS-EXT-STS:power_state": server.power,
            "OS-EXT-SRV-ATTR:host": server.host,
            "flavor": {"extra_specs": server.specs, "disk": 1, "ephemeral": 0},
            "server_groups": [server.group] if server.group else [],
            "pinned_availability_zone": server.zone,
        }

    def _used(self, host: str) -> int:
        return [*self.hosts().values()].count(host)

    def _schedule(self, server: Server, wanted: str | None) -> str | None:
        group = {each.host for each in self.servers.values() if each.group == server.group}
        for host, service in self.services.items():
            allowed = {"affinity": host in group, "anti-affinity": host not in group}.get(server.group, True)
            usable = service["state"] == "up" and host != server.host and self._used(host) < self.room[host]
            if allowed and usable and wanted in (None, host):
                return host
        return None

    def _act(self, server: Server, body: dict[str, Any], version: str) -> int:
        self.actions.append((server.id, body))
        ((action, options),) = body.items()
        force, wanted = (options or {}).get("force"), (options or {}).get("host")
        refused = server.outcome == "refused" or (server.tpm and action in ("os-migrateLive", "evacuate"))
        if refused or (force and int(version.rpartition(".")[2]) > 67):
            return 400
        to = wanted if force else self._schedule(server, wanted)
        if action == "unrescue" or (action == "confirmResize" and server.power == 1):
            server.status = "ACTIVE"
        elif action == "os-stop":
            server.status = "SHUTOFF"
            server.power = 4
        elif action == "confirmResize":
            server.status = "SHUTOFF"
            next(each for each in self.records[::-1] if each["instance_uuid"] == server.id)["status"] = "confirmed"
        elif not to:
            self.record(server.id, action, "error", server.host, None)
        elif action == "migrate":
            self.record(server.id, "migration", "finished", server.host, to)
            server.status, server.host = "VERIFY_RESIZE", to
        else:
            self.record(server.id, action, "queued", server.host, to)
            server.task = "rebuilding" if action == "evacuate" else "migrating"
        return 202
