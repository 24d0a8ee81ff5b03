"""What the benchmarks of a full cloud share: a running lab, a project in it, and waits."""

from __future__ import annotations

import argparse
import json
import re
import signal
import subprocess
import sys
import tempfile
import time
from collections.abc import Callable, Generator, Iterable
from contextlib import ExitStack, contextmanager
from dataclasses import dataclass
from pathlib import Path
from typing import Any

from bench import nines

from fournines.clients.workload.history import History
from fournines.clients.workload.project import Project, open_project
from fournines.clients.workload.run import Members
from fournines.hosts import Fleet, run
from fournines.hosts.fleet import fleet
from fournines.model import Cloud, load
from fournines.services import catalogue
from fournines.state import State

HOST = "OS-EXT-SRV-ATTR:host"


def wait_empty(find: Callable[[], object], timeout: float = 900, interval: float = 5) -> None:
    end = time.monotonic() + timeout
    while found := find():
        if time.monotonic() > end:
            sys.exit(f"timed out after {timeout:g} s: {found}")
        time.sleep(interval)


@dataclass(frozen=True)
class Tenant:
    file: str
    cloud: Cloud
    fleet: Fleet
    project: Project
    sizes: list[int]

    def on(self, host: str, *argv: str) -> str:
        return run(self.fleet[host], argv, timeout=1800)

    def servers(self, query: str = "") -> list[dict[str, Any]]:
        return self.project.admin.all("nova", f"/servers/detail?all_tenants=1&{query}", "servers")

    def boot_fields(self) -> dict[str, Any]:
        """Of a guest that halts in its boot sector."""
        with tempfile.TemporaryDirectory() as folder:
            return self.project.prepare_servers(Members(self.project.owner, History(Path(folder)), 0).add("bench"))

    def boot(self, fields: dict[str, Any], count: int) -> None:
        owner = self.project.owner
        self.project.admin.call("PUT", "nova", f"/os-quota-sets/{owner.project}", {"quota_set": _NO_LIMITS})
        owner.call("POST", "nova", "/servers", {"server": {"name": "bench", "min_count": count, **fields}})
        wait_empty(lambda: [each["id"] for each in self.servers("name=bench") if each["status"] == "BUILD"])
        if failed := self.servers("name=bench&status=ERROR"):
            sys.exit(f"a guest did not boot: {failed[0]['fault']['message']}")

    @contextmanager
    def power_loss(self, host: str) -> Generator[float]:
        """Yields the time of the fault. Afterwards the cloud is healthy again."""
        began = time.time()
        try:
            self.fleet[host].power_off()
            yield began
        finally:
            nines("power", "on", host, "--cloud", self.file)
        wait_empty(lambda: json.loads(nines("status", "--json", "--cloud", self.file, exits=(0, 1)))["problems"])


_NO_LIMITS = {"instances": -1, "cores": -1}


@contextmanager
def tenant(description: str | None, *sizes: int) -> Generator[Tenant]:
    """Parses the command line. The workload's project is emptied before and after the block."""
    parser = argparse.ArgumentParser(description=description)
    parser.add_argument("file", help="the cloud file of a running lab")
    parser.add_argument("sizes", nargs="*", type=int, default=sizes, help="default: %(default)s")
    args = parser.parse_args()
    cloud = load(Path(args.file), catalogue())
    if cloud.provider != "lab" or min(args.sizes) < 1:
        parser.error("this benchmark needs a lab, since it does damage, and sizes of at least 1")
    state = State(cloud.name)
    with open_project(cloud, state.vault()) as project:
        wait_empty(project.delete_all)
        try:
            yield Tenant(args.file, cloud, fleet(cloud, state), project, sorted({*args.sizes}))
        finally:
            wait_empty(project.delete_all)


@contextmanager
def pinging(addresses: Iterable[str], interval: float) -> Generator[dict[str, list[float]]]:
    """After the block, the result has each address's response times, between the block's start and end."""
    responses: dict[str, list[float]] = {}
    with ExitStack() as files:
        logs = {address: files.enter_context(tempfile.TemporaryFile("w+")) for address in addresses}
        with ExitStack() as pings:
            for address, log in logs.items():
                ping = pings.enter_context(subprocess.Popen(["ping", "-nDO", "-i", str(interval), address], stdout=log))
                pings.callback(ping.send_signal, signal.SIGINT)
            began = time.time()
            yield responses
            ended = time.time()
        for address, log in logs.items():
            log.seek(0)
            times = re.findall(r"^\[([\d.]+)\] \d+ bytes from", log.read(), re.M)
            responses[address] = sorted([began, *map(float, times), ended])
