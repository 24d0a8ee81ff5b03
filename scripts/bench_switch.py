"""The demo guest's longest pause during an `apply` that restarts Open vSwitch on every host (see scripts/bench)."""

from __future__ import annotations

import argparse
import json
import sys
import time
from concurrent.futures import ThreadPoolExecutor
from ipaddress import IPv4Address
from itertools import pairwise
from pathlib import Path

from bench import nines, row

from fournines.clients.demo.ask import ask
from fournines.deploy.agent.units import STAMPS
from fournines.errors import NinesError
from fournines.hosts import run
from fournines.hosts.fleet import fleet
from fournines.model import load
from fournines.services import catalogue
from fournines.services.openstack.neutron.openvswitch import UNIT, OpenVSwitch
from fournines.state import State

EVERY_S = 0.1
"""A request starts this often, whether or not the last one has ended: its timeout must not count as a pause."""
AFTER_S = 20
"""Agents resynchronize after the restart."""


def measure(file: str) -> None:
    cloud = load(Path(file), catalogue())
    everyone = fleet(cloud, State(cloud.name))
    hosts = [everyone[each.name] for each in cloud.services[OpenVSwitch.name].hosts]
    address = IPv4Address(json.loads(nines("demo", "--json", "--cloud", file))["address"])

    def invocations() -> set[str]:
        return {run(host, ("systemctl", "show", "--property=InvocationID", UNIT), timeout=60) for host in hosts}

    def request() -> float | None:
        try:
            ask(address, timeout=1)
        except (OSError, NinesError):
            return None
        return time.monotonic()

    def apply() -> None:
        nines("apply", file)
        time.sleep(AFTER_S)

    before = invocations()
    for host in hosts:
        run(host, ("sed", "-i", f's/"{UNIT}": "[^"]*"/"{UNIT}": "stale"/', STAMPS), timeout=60)
    ask(address, timeout=10)
    with ThreadPoolExecutor(32) as pool:
        began, applied, requests = time.monotonic(), pool.submit(apply), [pool.submit(request)]
        while not applied.done():
            time.sleep(EVERY_S)
            requests.append(pool.submit(request))
        ended = time.monotonic()
    applied.result()
    if kept := before & invocations():
        sys.exit(f"nines apply did not restart {UNIT} on {len(kept)} hosts")
    responses = [at for each in requests if (at := each.result())]
    pause = max(later - earlier for earlier, later in pairwise(sorted([began, *responses, ended])))
    row(f"apply, restarting Open vSwitch on {len(hosts)} hosts", "-", f"{ended - began - AFTER_S:.0f} s")
    row("  the guest's longest pause", "2 s", f"{pause:.2f} s")
    row("  failed requests to the guest", "-", f"{len(requests) - len(responses)} of {len(requests)}")


if __name__ == "__main__":
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("file", help="the cloud file of a running lab")
    measure(parser.parse_args().file)
