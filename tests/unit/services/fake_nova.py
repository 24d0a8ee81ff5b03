"""A discrete-event simulation of how Nova 31 evacuates one guest, on hosts that may fail meanwhile."""

from __future__ import annotations

import heapq
from collections.abc import Callable, Generator
from datetime import UTC, datetime
from itertools import count, pairwise
from random import Random
from typing import Any

from fournines.services.instance_ha.onhost.instance_ha_apis import Nova
from fournines.services.instance_ha.onhost.instance_ha_hosts import Watch
from fournines.services.openstack.common.onhost.openstack_client import ApiError

Steps = Generator[float, None, None]
"""A process; each value is a delay in seconds."""


class Host(Watch):
    """A compute host with its agent."""

    def __init__(self, name: str, world: World) -> None:
        super().__init__(name)
        self.world = world
        self.on = True
        self.barred = False
        self.process = self.defined = False
        """Whether the guest has a process, and a libvirt domain, on this host."""
        self.nova: float | None = 1.0
        """Start time of its nova-compute."""
        self.queue: list[Callable[[], Steps]] = []

    def poll(self, timeout: float) -> None:
        if not self.on:
            self.missed += 1
            return
        running = ["a"] if self.process else []
        self.report = {"boot": "", "running": running, "off": ["a"] if self.defined and not running else []}
        self.missed, self.fenced, self.nova_started = 0, False, self.nova or 0.0

    def send(self, verb: str, guests: list[str], secret: str) -> None:
        assert (verb, guests) == ("end", ["a"])
        self.process = self.defined = False

    def die(self) -> None:
        self.on = self.process = False
        self.nova = None

    def restart_nova(self) -> None:
        """Work in progress is lost."""
        if self.nova:
            self.nova = None
            self.world.after(self.world.random.choice([2, 15]), self.start_nova)

    def start_nova(self) -> None:
        if self.on:
            self.nova = self.world.now
            self.world.after(5, self.take)

    def take(self) -> None:
        while self.nova and self.queue:
            self.world.run(self.queue.pop(0)(), self)


class World(Nova):
    """Nova and the clock. Simulated time advances during each API call."""

    def __init__(self, seed: int) -> None:
        self.random = Random(seed)
        self.now = 1.8e9
        self.due: list[tuple[float, int, Callable[[], object]]] = []
        self.number = count()
        self.hosts = {name: Host(name, self) for name in ("g1", "g2", "g3")}
        self.records: list[dict[str, Any]] = []
        self.actions = ["create"]
        self.stuck = False
        """The guest's disk hangs."""
        self.drop_rate = self.random.choice([0, 0.3])
        """Probability that a daemon drops an evacuation without recording it."""
        self.after(600, lambda: setattr(self, "drop_rate", 0))
        self.server = {"id": "a", "OS-EXT-SRV-ATTR:host": "g1"}
        self.save(vm_state="active", task_state=None)
        self.hosts["g1"].process = self.hosts["g1"].defined = True

    def time(self) -> float:
        return self.now

    monotonic = time

    def after(self, seconds: float, what: Callable[[], object]) -> None:
        heapq.heappush(self.due, (self.now + seconds, next(self.number), what))

    def advance(self, seconds: float) -> None:
        end = self.now + seconds
        while self.due and self.due[0][0] <= end:
            at, _, what = heapq.heappop(self.due)
            self.now = max(at, self.now)
            what()
            running = [name for name, host in self.hosts.items() if host.process]
            assert len(running) < 2, f"the guest runs on {running}"
        self.now = max(end, self.now)

    def run(self, steps: Steps, host: Host | None = None) -> None:
        """Run the steps in the host's current nova-compute process, or in a conductor."""
        began = host and host.nova

        def step() -> None:
            if host is None or (host.nova and host.nova == began):
                for seconds in steps:
                    self.after(seconds, step)
                    return

        step()

    def save(self, **states: str | None) -> None:
        self.server |= {f"OS-EXT-STS:{name}": value for name, value in states.items()}
        self.server["updated"] = datetime.fromtimestamp(self.now, UTC).strftime("%Y-%m-%dT%H:%M:%SZ")

    def update_record(self, record: dict[str, Any], **more: str) -> None:
        record |= more | {"updated_at": datetime.fromtimestamp(self.now, UTC).strftime("%Y-%m-%dT%H:%M:%S.%f")}
        record.setdefault("created_at", record["updated_at"])

    def conduct(self, source: str) -> Steps:
        yield self.random.choice([0.2, 2, 30])
        if self.random.random() < self.drop_rate:
            return
        record = next(each for each in self.records if each["status"] == "accepted")
        fit = [host for name, host in self.hosts.items() if name != source and not host.barred]
        if not fit:
            self.update_record(record, status="error")
            self.save(vm_state="error", task_state=None)
            return
        host = self.random.choice(fit)
        host.queue.append(lambda: self.rebuild(host, record))
        host.take()

    def rebuild(self, host: Host, record: dict[str, Any]) -> Steps:
        chosen = self.random.choice
        yield chosen([0.1, 5])
        self.update_record(record, status="pre-migrating", dest_compute=host.address)
        yield chosen([0.1, 3])
        if host.defined:
            self.update_record(record, status="failed")
            self.save(vm_state="error", task_state=None)
            return
        tasks = ["rebuilding", "rebuild_block_device_mapping", "rebuild_spawning", None]
        for task, following in pairwise(tasks):
            if task == "rebuild_spawning":
                while self.stuck:
                    yield 5
                host.process = host.defined = True
                yield chosen([1, 10, 119])
                if self.random.random() < self.drop_rate:
                    return
            if self.server["OS-EXT-STS:task_state"] != task:
                self.update_record(record, status="failed")
                self.save(vm_state="error")
                return
            self.save(task_state=following)
            yield chosen([0.1, 2, 25])
        self.save(vm_state="active")
        self.server["OS-EXT-SRV-ATTR:host"] = host.address
        yield chosen([0.1, 1])
        self.update_record(record, status="done")

    def api_latency(self) -> None:
        self.advance(self.random.choice([0.02, 0.1, 0.1, 3]))

    def guests(self, host: str) -> list[dict[str, Any]]:
        self.api_latency()
        return [dict(self.server)] if self.server["OS-EXT-SRV-ATTR:host"] == host else []

    def guest(self, guest: str) -> dict[str, Any]:
        self.api_latency()
        return dict(self.server)

    def request(self, method: str, path: str, body: object = None, version: str = "") -> dict[str, Any]:
        self.api_latency()
        match path.replace("?", "/").replace("&", "/").split("/"):
            case ["", "os-migrations", source, _, status]:
                wanted = {"source_compute": source.partition("=")[2], "status": status.partition("=")[2]}
                return {"migrations": [dict(each) for each in self.records if wanted.items() <= each.items()]}
            case ["", "servers", "a", "os-instance-actions"]:
                return {"instanceActions": [{"action": each} for each in self.actions]}
            case ["", "servers", "a", "action"]:
                assert isinstance(body, dict)
                self.server_action(body)  # pyright: ignore[reportUnknownArgumentType]
                return {}
            case _:
                raise AssertionError(path)

    def server_action(self, body: dict[str, Any]) -> None:
        source = str(self.server["OS-EXT-SRV-ATTR:host"])
        if "os-resetState" in body:
            self.save(vm_state=body["os-resetState"]["state"], task_state=None)
            self.actions.insert(0, "resetState")
            return
        if self.server["OS-EXT-STS:task_state"] or not self.hosts[source].barred:
            raise ApiError("conflict", 409)
        assert "evacuate" in body
        self.save(task_state="rebuilding")
        self.actions.insert(0, "evacuate")
        record = {"instance_uuid": "a", "source_compute": source, "dest_compute": None, "status": "accepted"}
        self.records.append(record)
        self.update_record(record)
        self.run(self.conduct(source))
