"""Guest downtime benchmarks (see scripts/bench). Each row shows target, measurement and load average.

Faults are injected directly and only the guest is probed: a drill's full probe set and ten hosts overload two cores.
"""

from __future__ import annotations

import contextlib
import itertools
import json
import subprocess
import sys
import threading
import time
from collections.abc import Generator
from ipaddress import IPv4Address
from pathlib import Path
from typing import Any

from bench import NINES, lab_file, nines, row, timed

from fournines.clients.demo.ask import ask
from fournines.clients.demo.guest.status import GuestStatus
from fournines.deploy.inspect import inspect
from fournines.drills.faults import named
from fournines.drills.targets import resolve
from fournines.errors import NinesError
from fournines.hosts import Fleet, Host
from fournines.hosts.fleet import fleet
from fournines.model import Cloud, load
from fournines.services import catalogue
from fournines.state import State

TIMEOUT_S = 300
TIMES = int(sys.argv[1]) if len(sys.argv) > 1 else 3
WINDOW_S = 20
"""The length of each observation window: before the fault, during it, and after healing."""


class GuestPoller:
    """Polls the demo guest over HTTP ten times per second."""

    def __init__(self, address: IPv4Address) -> None:
        self.address = address
        self.responses: list[tuple[float, float]] = []
        """(request time, response time) of each successful request."""
        self.failed: list[float] = []
        """The start times of the failed requests."""
        self._stop = threading.Event()
        self._thread = threading.Thread(target=self._poll, daemon=True)

    def _poll(self) -> None:
        while not self._stop.wait(0.1):
            sent = time.monotonic()
            try:
                ask(self.address, timeout=1)
            except (OSError, NinesError):
                self.failed.append(sent)
            else:
                self.responses.append((sent, time.monotonic()))

    @contextlib.contextmanager
    def running(self) -> Generator[None]:
        ask(self.address, timeout=10)
        self._thread.start()
        try:
            time.sleep(2)
            yield
        finally:
            self._stop.set()
            self._thread.join()

    def gap(self, since: float = 0, until: float = float("inf")) -> str:
        """The longest gap between responses that overlaps this window, and the number of failed requests. Both are
        shown because a busy machine also causes gaps without failures."""
        gaps = [
            end - began for (began, _), (_, end) in itertools.pairwise(self.responses) if end > since and began < until
        ]
        lost = sum(since <= sent < until for sent in self.failed)
        return f"{max(gaps):.2f} s, {lost} lost" if gaps else "no further response"


class Bench:
    def __init__(self, file: Path) -> None:
        self.file = file
        self.cloud: Cloud = load(file, catalogue())
        self.fleet: Fleet = fleet(self.cloud, State(self.cloud.name))

    def demo(self) -> dict[str, Any]:
        return json.loads(nines("demo", "--json", "--cloud", str(self.file)))

    def target(self, word: str) -> Host:
        (name,) = resolve(word, inspect(self.cloud, self.fleet), self.cloud)
        return self.fleet[name]

    def wait_healthy(self) -> None:
        end = time.monotonic() + TIMEOUT_S
        while (done := self._status()).returncode:
            if time.monotonic() > end:
                raise SystemExit(done.stdout)
            time.sleep(2)

    def _status(self) -> subprocess.CompletedProcess[str]:
        args = [NINES, "status", "--cloud", str(self.file)]
        return subprocess.run(args, capture_output=True, text=True, check=False)

    def network_fault(self, fault: str, goal: str, failback_goal: str | None) -> None:
        """Measure a network-path fault, during which the guest keeps running."""
        poller = GuestPoller(IPv4Address(self.demo()["address"]))
        host = self.target(named(fault).target)
        with poller.running():
            began = time.monotonic()
            time.sleep(WINDOW_S)
            injected = time.monotonic()
            named(fault).inject([host])
            time.sleep(WINDOW_S)
            healed = time.monotonic()
            named(fault).heal([host])
            self.wait_healthy()
            time.sleep(WINDOW_S)
            end = time.monotonic()
        row(f"{fault}, guest's HTTP", goal, poller.gap(injected, healed))
        if failback_goal is not None:
            row("  at failback", failback_goal, poller.gap(healed, end))
        # The fault's gap starts at the last response before injection, so end the baseline earlier.
        row("  baseline", "-", poller.gap(began, injected - 1))

    def host_fault(self, fault: str, goal: str) -> None:
        """Fail the guest's host, and time until the guest responds from another host with its disk intact."""
        demo = self.demo()
        address, host = IPv4Address(demo["address"]), self.fleet[demo["host"]]
        before = ask(address, timeout=10)
        injected = time.monotonic()
        named(fault).inject([host])
        after = self._wait_for_reboot(address, before, injected)
        seconds = time.monotonic() - injected
        preserved = before.counter is not None and after.counter is not None and after.counter >= before.counter
        row(f"{fault}, guest evacuated", goal, f"{seconds:.1f} s")
        row("  on-disk counter", "preserved", f"{before.counter} -> {after.counter}" if preserved else "LOST")
        named(fault).heal([host])
        self.wait_healthy()
        if self.demo()["host"] == host.name:
            raise SystemExit(f"the guest is still on {host.name}")

    def _wait_for_reboot(self, address: IPv4Address, before: GuestStatus, injected: float) -> GuestStatus:
        while time.monotonic() - injected < TIMEOUT_S:
            with contextlib.suppress(OSError, NinesError):
                found = ask(address, timeout=1)
                if found.uuid == before.uuid and found.boot_id != before.boot_id and found.counter is not None:
                    return found
            time.sleep(0.1)
        raise SystemExit(f"the guest did not recover within {TIMEOUT_S} s")

    def live_migration(self, goal: str) -> None:
        demo = self.demo()
        poller = GuestPoller(IPv4Address(demo["address"]))
        with poller.running():
            nines("maintain", demo["host"], "--cloud", str(self.file))
            time.sleep(2)
        nines("maintain", demo["host"], "--done", "--cloud", str(self.file))
        row("live migration, guest's HTTP", goal, poller.gap())


def main() -> None:
    with lab_file() as file:
        row("up, until the guest responds", "300 s", f"{timed(lambda: nines('up', str(file)))[0]:.0f} s")
        bench = Bench(file)
        for _ in range(TIMES):
            bench.host_fault("compute-power-loss", "60 s")
        for _ in range(TIMES):
            bench.host_fault("compute-isolate", "-")
        for _ in range(TIMES):
            bench.network_fault("network-node-power-loss", "5 s", "0 s")
        for _ in range(TIMES):
            bench.network_fault("ovs-kill", "6 s", None)
        bench.network_fault("l3-agent-kill", "0 s", None)
        bench.network_fault("dhcp-agent-kill", "0 s", None)
        for _ in range(TIMES):
            bench.live_migration("3 s")


if __name__ == "__main__":
    main()
