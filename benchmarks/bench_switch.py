"""The demo guest's longest pause during an `apply` that restarts Open vSwitch on every host (see scripts/bench)."""

from __future__ import annotations

import argparse
import json
import sys
import time
from itertools import pairwise
from pathlib import Path

from bench import nines, row, timed
from bench_tenant import pinging

from fournines.deploy.agent.units import STAMPS
from fournines.hosts import run
from fournines.hosts.fleet import fleet
from fournines.model import load
from fournines.services import catalogue
from fournines.services.openstack.neutron.openvswitch import UNIT, OpenVSwitch
from fournines.state import State

EVERY_S = 0.1
"""Between pings. HTTP at this rate would measure the emulated guest's CPU."""
AFTER_S = 20
"""Agents resynchronize after the restart."""


def measure(file: str) -> None:
    cloud = load(Path(file), catalogue())
    everyone = fleet(cloud, State(cloud.name))
    hosts = [everyone[each.name] for each in cloud.services[OpenVSwitch.name].hosts]
    address = json.loads(nines("demo", "--json", "--cloud", file))["address"]

    def invocations() -> set[str]:
        return {run(host, ("systemctl", "show", "--property=InvocationID", UNIT), timeout=60) for host in hosts}

    before = invocations()
    for host in hosts:
        run(host, ("sed", "-i", f's/"{UNIT}": "[^"]*"/"{UNIT}": "stale"/', STAMPS), timeout=60)
    with pinging([address], EVERY_S) as responses:
        seconds, _ = timed(lambda: nines("apply", file))
        time.sleep(AFTER_S)
    if kept := before & invocations():
        sys.exit(f"nines apply did not restart {UNIT} on {len(kept)} hosts")
    pause = max(later - earlier for earlier, later in pairwise(responses[address]))
    row(f"apply, restarting Open vSwitch on {len(hosts)} hosts", "-", f"{seconds:.0f} s")
    row("  the guest's longest pause", "2 s", f"{pause:.2f} s")


if __name__ == "__main__":
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("file", help="the cloud file of a running lab")
    measure(parser.parse_args().file)
