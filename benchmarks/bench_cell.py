"""The load of many compute services on one cell (see scripts/bench).

Services with Nova's fake driver join the lab's first further cell, stay idle, and then lose the controller with the
cell's database writer. Hosts that they do not need are powered off to make room. Take the lab down afterwards.
"""

from __future__ import annotations

import argparse
import json
import sys
import time
from pathlib import Path

from bench import row

from fournines.cli.clouds import connect
from fournines.drills import faults
from fournines.errors import HostError
from fournines.hosts import run
from fournines.model import cells
from fournines.services.rabbitmq.service import queues

UNIT, PROGRAM = "fake-computes.service", "/run/fake_computes.py"
START_S, FREE_KIB = 1800, 1 << 20
AGES = (
    "SELECT host, TIMESTAMPDIFF(SECOND, last_seen_up, UTC_TIMESTAMP()) FROM nova.services"
    " WHERE host LIKE 'fake%' AND last_seen_up IS NOT NULL"
)
DAEMONS = {"brokers": "rabbitmq", "conductors": "nova", "databases": "mysql"}
"""-> Unix user."""

parser = argparse.ArgumentParser(prog="scripts/bench cell", description=__doc__)
parser.add_argument("file", help="cloud file of a running lab with cells")
parser.add_argument("--services", type=int, default=200)
parser.add_argument("--seconds", type=int, default=600, help="duration of the idle phase")
parser.add_argument("--report", type=int, default=10, help="seconds between heartbeats [default: Nova's 10]")
parser.add_argument("--down", type=int, default=60, help="age at which a service is down [default: Nova's 60]")
parser.add_argument("--no-periodic", action="store_true", help="heartbeats only, for a small machine")
args = parser.parse_args()
cloud, _, hosts = connect(args.file)
if cloud.provider != "lab" or not cloud.cells:
    parser.error(f"{args.file} is not a lab with cells")
cell = next(iter(cloud.cells))
members = [hosts[host.name] for host in cells.controllers(cloud, cell)]
compute = hosts[cells.compute_hosts(cloud)[cell][0].name]


def ages() -> dict[str, int]:
    """Service -> seconds since its last heartbeat. Retried while Galera forms a new primary component."""
    if int(Path("/proc/meminfo").read_text().partition("MemAvailable:")[2].split()[0]) < FREE_KIB:
        sys.exit("this machine is out of memory: use fewer --services")
    end = time.monotonic() + args.down
    while True:
        try:
            lines = run(members[-1], ["mariadb", "-NBe", AGES]).splitlines()
            return {name: int(age) for name, age in map(str.split, lines)}
        except HostError:
            if time.monotonic() > end:
                raise
            time.sleep(1)


def queue_count() -> int:
    command = queues(members[-1].name)
    return len(json.loads(run(members[-1], command.argv, stdin=command.stdin, timeout=300))["queues"])


def usage(user: str, column: str) -> int:
    """A column of ps, summed over the user's processes on all members."""
    return sum(int(word) for host in members for word in run(host, ["ps", "-u", user, "-o", f"{column}="]).split())


def start() -> None:
    run(compute, ["tee", PROGRAM], stdin=Path(__file__).with_name("fake_computes.py").read_text())
    run(members[-1], ["mariadb", "-e", "UPDATE nova.services SET last_seen_up = NULL WHERE host LIKE 'fake%'"])
    flags = ["--no-periodic"] if args.no_periodic else []
    unit = ["systemd-run", "--collect", f"--unit={UNIT}", "--uid=nova", "--property=KillSignal=SIGKILL"]
    run(compute, [*unit, "python3", PROGRAM, str(args.services), str(args.report), *flags])
    began = time.monotonic()
    while (started := len(ages())) < args.services:
        run(compute, ["systemctl", "is-active", UNIT])
        print(f"{started} of {args.services} services have started", file=sys.stderr)
        if time.monotonic() - began > START_S:
            sys.exit(f"timed out after {START_S} s")
        time.sleep(15)
    row(f"start of {args.services} services", "", f"{time.monotonic() - began:.0f} s")


def watch(title: str, duration: float) -> None:
    worst, end = dict[str, int](), time.monotonic() + duration
    while time.monotonic() < end:
        worst = {name: max(age, worst.get(name, 0)) for name, age in ages().items()}
        time.sleep(2)
    row(f"services that stayed up, {title}", str(args.services), str(sum(age <= args.down for age in worst.values())))
    row("  oldest heartbeat", f"{args.down} s", f"{max(worst.values())} s")
    if max(worst.values()) > args.down:
        for host, unit in ((compute, UNIT), (members[-1], "nova-conductor"), (members[-1], "rabbitmq-server")):
            print(f"{unit} on {host.name}:", run(host, ["journalctl", "-u", unit, "-ocat", "-n40"]), sep="\n")


def load(title: str, since: float, used: dict[str, int]) -> None:
    for name, user in DAEMONS.items():
        cores = (usage(user, "cputimes") - used[user]) / (time.monotonic() - since)
        row(f"  CPU of all {name}, {title}", "", f"{cores:.2f} cores")


def pin_neighbour() -> None:
    """Keeps the lost host silent, as behind a router. Connections would otherwise fail quickly once ARP does."""
    address = cloud.host(members[0].name).management
    for host in (compute, *members[1:]):
        (entry,) = json.loads(run(host, ["ip", "-j", "neigh", "show", address]))
        run(host, ["ip", "neigh", "replace", address, "dev", entry["dev"], "lladdr", entry["lladdr"]])


def cpu_now() -> tuple[float, dict[str, int]]:
    return time.monotonic(), {user: usage(user, "cputimes") for user in DAEMONS.values()}


power = faults.named("power-loss")
needed = {host.name for host in (*cloud.having("control"), *members, compute)}
power.inject([host for name, host in hosts.items() if name not in needed])
queues_before, memory_before = queue_count(), usage("rabbitmq", "rss")
try:
    start()
    mark = cpu_now()
    watch(f"{args.seconds} s idle", args.seconds)
    load("idle", *mark)
    row(
        "  each broker's added memory",
        "",
        f"{(usage('rabbitmq', 'rss') - memory_before) / len(members) / 1024:.0f} MiB",
    )
    row("  queues", "", f"{queues_before}, then {queue_count()}")
    pin_neighbour()
    power.inject(members[:1])
    watch(f"{members[0].name} off", 2 * args.down)
finally:
    run(compute, ["sh", "-c", f"systemctl stop {UNIT} || true"], timeout=300)
