"""CPU time of the desired state of 100 and of 1,000 hosts, and the bytes of a no-op apply. Contacts no host.

.venv/bin/python benchmarks/bench_scale.py [ROUNDS]
"""

from __future__ import annotations

import json
import multiprocessing
import os
import resource
import statistics
import sys
import tempfile
import time
from concurrent.futures import ProcessPoolExecutor
from pathlib import Path

sys.path.insert(0, str(Path(__file__).parents[1] / "tests/support"))

from sized_cloud import sized

from fournines.deploy.gather import desired_state, first_requests
from fournines.deploy.stages import stages
from fournines.programs import framed
from fournines.state import Vault

SHAPES = {
    100: {"racks": 3, "compute": 27, "storage": 3, "network": 4, "cells": 1},
    1000: {"racks": 24, "compute": 36, "storage": 4, "network": 25, "cells": 4},
}
TARGET_S, TARGET_RATIO = 10, 12


def measure(hosts: int, folder: Path) -> tuple[float, float]:
    """CPU seconds and peak MB. Each call has a new process, as each command has."""
    cloud = sized(folder, **SHAPES[hosts])
    began = time.process_time()
    if len(desired_state(stages(cloud, Vault(folder / f"vault-{hosts}")))) != hosts:
        sys.exit(f"the cloud does not have {hosts} hosts")
    return time.process_time() - began, resource.getrusage(resource.RUSAGE_SELF).ru_maxrss / 1024


def sent(hosts: int, folder: Path) -> tuple[int, int]:
    """The bytes of all hosts' requests, and of the agent's source that precedes each."""
    requests = first_requests(stages(sized(folder, **SHAPES[hosts]), Vault(folder / f"vault-{hosts}")))
    return sum(len(json.dumps(each)) for each in requests), hosts * len(framed("agent.py"))


def main(rounds: int = 3) -> None:
    runs: dict[int, list[tuple[float, float]]] = {hosts: [] for hosts in SHAPES}
    spawn = multiprocessing.get_context("spawn")
    with tempfile.TemporaryDirectory() as folder, ProcessPoolExecutor(1, spawn, max_tasks_per_child=1) as pool:
        for _ in range(1 + rounds):
            for hosts, own in runs.items():
                own.append(pool.submit(measure, hosts, Path(folder)).result())
        sizes = {hosts: pool.submit(sent, hosts, Path(folder)).result() for hosts in SHAPES}
    cpu = {hosts: statistics.median(seconds for seconds, _ in own[1:]) for hosts, own in runs.items()}
    for hosts, own in runs.items():
        first = f"the first run, which creates the keys: {own[0][0]:.2f} s"
        print(f"desired state of {hosts:>4} hosts: {cpu[hosts]:5.2f} s of CPU, {own[-1][1]:.0f} MB ({first})")
    targets = f"targets: {TARGET_RATIO}, and {TARGET_S} s"
    print(f"ratio {cpu[1000] / cpu[100]:.1f} ({targets}); median of {rounds}; load {os.getloadavg()[0]:.1f}")
    for hosts, (requests, agent) in sizes.items():
        print(f"no-op apply of {hosts:>4} hosts: {requests / 1e6:5.1f} MB of requests, {agent / 1e6:.1f} MB of agent")
    ratios = sum(sizes[1000]) / sum(sizes[100]), sizes[1000][0] / sizes[100][0]
    print(f"ratio {ratios[0]:.1f}, of the requests alone {ratios[1]:.1f} (target: {TARGET_RATIO})")


if __name__ == "__main__":
    main(*map(int, sys.argv[1:]))
