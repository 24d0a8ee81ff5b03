"""Deployment and failover benchmarks (see scripts/bench). Each row shows target, measurement and load average."""

from __future__ import annotations

import contextlib
import json
import os
import re
import resource
import shutil
import subprocess
import sys
import tempfile
import time
from collections.abc import Callable, Collection, Generator
from pathlib import Path
from typing import Any

from fournines.clients.probes import catalogue as catalogue_of_probes
from fournines.deploy.stages import packages
from fournines.drills.request_rate import default_rate
from fournines.events import silent
from fournines.hosts.fleet import fleet
from fournines.hosts.lab.image import ensure, recipe
from fournines.hosts.nspawn import Nspawn
from fournines.model import load
from fournines.services import catalogue
from fournines.state import State, images_folder

REPOSITORY = Path(__file__).parents[1]
NINES = str(REPOSITORY / ".venv/bin/nines")
TARGETS = {"c": ("150 s", "3 s", "-"), "cnsg": ("300 s", "5 s", "14 GB")}
"""(first `up`, no-op `apply`, total memory) for the controllers only and for the default lab."""


def row(figure: str, target: str, measured: str) -> None:
    print(f"{figure:<44} {target:>10} {measured:>22} {os.getloadavg()[0]:>6.1f}", flush=True)


def nines(*args: str, exits: Collection[int] = (0,)) -> str:
    done = subprocess.run([NINES, *args], capture_output=True, text=True, check=False)
    if done.returncode not in exits:
        sys.exit(f"nines {' '.join(args)}: exit {done.returncode}\n{done.stdout}{done.stderr}")
    return done.stdout


@contextlib.contextmanager
def lab_file(hosts: str = "cnsg") -> Generator[Path]:
    """A cloud file with the default lab's hosts whose names start with one of these letters, with its own name and
    subnets. The lab is torn down before and after the block."""
    text = (REPOSITORY / "clouds/lab.yaml").read_text()
    text = re.sub(rf"  (?![{hosts}])\w\[1-\d\]:\n(?:    .*\n)+\n", "", text)
    with tempfile.TemporaryDirectory() as folder:
        file = Path(folder, "bench.yaml")
        file.write_text(text.replace("name: lab\n", "name: bench\n").replace("10.71.", "10.76."))
        nines("down", str(file), "--yes")
        try:
            yield file
        finally:
            nines("down", str(file), "--yes")


def timed(work: Callable[[], object]) -> tuple[float, float]:
    """(wall-clock time, CPU time of child processes) in seconds."""
    began, before = time.monotonic(), resource.getrusage(resource.RUSAGE_CHILDREN)
    work()
    after = resource.getrusage(resource.RUSAGE_CHILDREN)
    return time.monotonic() - began, after.ru_utime + after.ru_stime - before.ru_utime - before.ru_stime


def image(file: Path) -> None:
    """Time an image build in an empty state folder, on the same file system as the real one."""
    usual = images_folder().parent
    usual.mkdir(parents=True, exist_ok=True)
    folder = tempfile.mkdtemp(prefix="bench-", dir=usual)
    os.environ["NINES_STATE"] = folder
    try:
        wanted = recipe(packages(load(file, catalogue())))
        row("image build, cold cache", "240 s", f"{timed(lambda: ensure(wanted, silent))[0]:.0f} s")
    finally:
        os.environ["NINES_STATE"] = str(usual)
        shutil.rmtree(folder)


def run_drill(file: Path, *args: str) -> dict[str, Any]:
    """Run a drill (`args`: fault and options) and return its report. Prints a row for each audit that is not ok."""
    # Fix the request rate regardless of current CPU speed: results at different rates are not comparable.
    speed = default_rate(load(file, catalogue()), os.cpu_count() or 1)
    report = json.loads(nines("drill", "--speed", str(speed), *args, "--cloud", str(file), "--json", exits=(0, 1)))
    for audit in report["audits"]:
        if audit["verdict"] != "ok":
            row(f"  {args[0]}, audit {audit['name']}", "ok", f"{audit['verdict']}: {audit['detail']}")
    return report


def failed_requests(report: dict[str, Any]) -> int:
    return sum(probe["errors"] for probe in report["probes"])


def power_loss(report: dict[str, Any]) -> None:
    """Print the longest read and write outages, at failover and at failback."""
    wanted = (
        ("failover", "power loss, worst read", "6 s", False),
        ("failback", "  reads at failback", "2 s", False),
        ("failover", "power loss, worst write", "10 s", True),
        ("failback", "  writes at failback", "2 s", True),
    )
    for phase, what, target, writes in wanted:
        outages = {
            probe["name"]: probe[phase]
            for probe in report["probes"]
            if bool(catalogue_of_probes()[probe["name"]].rows) == writes
        }
        name, outage = max(outages.items(), key=lambda item: item[1]["upper_s"])
        row(f"{what} ({name})", target, f"{outage['lower_s']:.2f} - {outage['upper_s']:.2f} s")
    lost = next(audit for audit in report["audits"] if audit["name"] == "acknowledged-writes")
    row("  acknowledged writes lost", "0", f"{lost['verdict']}: {lost['detail'].split(' on ')[0]}")


def blackout(file: Path, hosts: list[Nspawn]) -> None:
    """Power off all hosts, then time `nines up` until every API has served a request."""
    for host in hosts:
        host.power_off()
    row("cold start after a blackout", "240 s", f"{timed(lambda: nines('up', str(file)))[0]:.0f} s")


def main() -> None:
    hosts = "c" if "control" in sys.argv[1:] else "cnsg"
    with lab_file(hosts) as file:
        print(f"{'figure':<44} {'target':>10} {'measured':>22} {'load':>6}")
        if "--image" in sys.argv[1:]:
            image(file)
        measure(file, *TARGETS[hosts])


def measure(file: Path, up: str, reapply: str, memory: str) -> None:
    """`up`, `reapply` and `memory` are the targets from `TARGETS`."""
    nines("up", str(file))  # Ensures that the image is cached.
    nines("down", str(file), "--yes")
    wall, own = timed(lambda: nines("up", str(file)))
    hosts = [host for host in fleet(load(file, catalogue()), State("bench")).values() if isinstance(host, Nspawn)]
    cpu = own + sum(host.usage().cpu_seconds for host in hosts)
    row("up, cached image", up, f"{wall:.0f} s")
    row("  wall / (CPU seconds / cores)", "1.3", f"{wall / (cpu / (os.cpu_count() or 1)):.2f} of {cpu:.0f} s")
    second = min(timed(lambda: nines("apply", str(file)))[0] for _ in range(3))
    row("second apply, best of 3", reapply, f"{second:.2f} s")
    time.sleep(10)
    before = [host.usage().cpu_seconds for host in hosts]
    time.sleep(30)
    after = [host.usage() for host in hosts]
    busiest = max(now.cpu_seconds - was for now, was in zip(after, before, strict=True)) / 30
    row("idle CPU of the busiest host, % of a core", "-", f"{busiest:.1%}")
    row("memory of the largest controller (PSS)", "2.3 GB", f"{max(now.pss_bytes for now in after) / 1e9:.2f} GB")
    row("memory of all hosts (PSS)", memory, f"{sum(now.pss_bytes for now in after) / 1e9:.1f} GB")
    row("null drill, failed requests", "0", str(failed_requests(run_drill(file, "null"))))
    for _ in range(2):
        report = run_drill(file, "standby", "--target", "vip")
        row("VIP holder standby and back, failed requests", "0", str(failed_requests(report)))
    for _ in range(3):
        power_loss(run_drill(file, "power-loss", "--target", "vip"))
    blackout(file, hosts)
    row("down", "-", f"{timed(lambda: nines('down', str(file), '--yes'))[0]:.1f} s")


if __name__ == "__main__":
    main()
