"""The phases of an evacuation, for few and for many guests of one compute host (see scripts/bench).

One guest is the demo's. The others halt in their boot sector: emulated kernels would measure only the lab's cores.
"""

from __future__ import annotations

import json
import re
import sys
import time
from collections.abc import Generator
from contextlib import ExitStack, contextmanager

from bench import nines, row
from bench_tenant import HOST, Tenant, tenant, wait_empty

from fournines.clients.demo.ask import answer

RUNNING = "QEMU running"
PHASES = {
    "detected": r"{host}: fencing",
    "fenced": r"{host}: powered off after",
    "requested": r"{host}: guest {guest} is being evacuated",
    "scheduled": r"\[instance: {guest}\] Evacuating instance",
    "port, volumes": r"\[instance: {guest}\] Creating image",
    RUNNING: r"\[instance: {guest}\] Instance spawned successfully",
}
"""Phase -> the log line at its end. QEMU stays paused until Neutron has wired the port."""


@contextmanager
def only_on(lab: Tenant, host: str) -> Generator[None]:
    api = lab.project.admin
    with ExitStack() as stack:
        for each in api.all("nova", "/os-services?binary=nova-compute", "services"):
            if each["host"] != host and each["status"] == "enabled":
                stack.callback(api.call, "PUT", "nova", f"/os-services/{each['id']}", {"status": "enabled"})
                api.call("PUT", "nova", f"/os-services/{each['id']}", {"status": "disabled"})
        yield


def journal(lab: Tenant, dead: str, since: float) -> str:
    hosts = {host.name for role in ("control", "compute") for host in lab.cloud.having(role)} - {dead}
    argv = ("journalctl", "-qoshort-unix", f"--since=@{since:.0f}", "-uinstance-ha", "-unova-compute")
    return "\n".join(lab.on(host, *argv) for host in hosts)


def evacuate(lab: Tenant, host: str, address: str, demo: str) -> float:
    """Returns the seconds until the last guest runs."""
    guests = [each["id"] for each in lab.servers(f"host={host}")]
    with lab.power_loss(host) as began:
        wait_empty(lambda: not answer(address, demo), interval=0.5)
        answered = time.time() - began
        wait_empty(lambda: [it["id"] for it in lab.servers() if it["id"] in guests and not _is_back(it, host)])
        log, ends = journal(lab, host, began), dict[str, float]()
        for phase, line in PHASES.items():
            found = [re.findall(rf"^([\d.]+) .*{line.format(host=host, guest=it)}", log, re.M) for it in guests]
            if not all(found):
                sys.exit(f"no log has {line!r} for every guest")
            times = [max(map(float, each)) - began for each in found]
            ends[phase] = max(times)
            aim = "25 s" if phase == RUNNING and len(guests) == 1 else "-"
            row(f"{len(guests)} guests, {phase}: first, last", aim, f"{min(times):.1f} s, {max(times):.1f} s")
        row("  the demo guest's first response", "-", f"{answered:.1f} s")
        row("  repeated attempts", "0", str(log.count("is being evacuated") - len(guests)))
    return ends[RUNNING]


def _is_back(server: dict[str, str], dead: str) -> bool:
    return server[HOST] != dead and server["status"] == "ACTIVE"


def measure(lab: Tenant) -> None:
    fields, seconds = lab.boot_fields(), list[float]()
    for size in lab.sizes:
        demo = json.loads(nines("demo", "--json", "--cloud", lab.file))
        if (missing := size - len(lab.servers(f"host={demo['host']}"))) > 0:
            with only_on(lab, demo["host"]):
                lab.boot(fields, missing)
        seconds.append(evacuate(lab, demo["host"], demo["address"], demo["server"]))
    row(f"{lab.sizes[-1]} guests / {lab.sizes[0]}, {RUNNING}", "5", f"{seconds[-1] / seconds[0]:.1f}")


if __name__ == "__main__":
    with tenant(__doc__, 1, 20) as opened:
        measure(opened)
