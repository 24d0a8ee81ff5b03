"""The default lab of a release beside today's: build, idle CPU, a no-op `apply`, and a controller's return."""

from __future__ import annotations

import contextlib
import json
import os
import shutil
import subprocess
import sys
import tempfile
import time
from collections.abc import Generator
from pathlib import Path
from unittest import mock

from bench import REPOSITORY, nines, row, timed
from bench_idle import idle, no_op_apply
from bench_overload import cores_by_unit

from fournines.state import State

SETTLE_S = 60
SPEED = "0.25"
"""The same request rate for both, since their defaults may differ."""


@contextlib.contextmanager
def lab_of(commit: str) -> Generator[str]:
    """The commit's default cloud file. Within the block, `nines` runs that commit's source with today's libraries."""
    with tempfile.TemporaryDirectory() as folder:
        archive = subprocess.check_output(["git", "archive", commit, "src", "clouds"], cwd=REPOSITORY)
        subprocess.run(["tar", "-x", "-C", folder], input=archive, check=True)
        file, text = Path(folder, "bench.yaml"), Path(folder, "clouds/lab.yaml").read_text()
        file.write_text(text.replace("name: lab\n", "name: bench\n").replace("10.71.", "10.76."))
        nines("down", str(file), "--yes")
        shutil.rmtree(State("bench").folder, ignore_errors=True)
        try:
            with mock.patch.dict(os.environ, PYTHONPATH=f"{folder}/src"):
                yield str(file)
        finally:
            nines("down", str(file), "--yes")


def returning_controller(file: str) -> float:
    """Seconds from power on to a healthy cloud. Prints the busiest units, if the drill recorded them."""
    drill = ("drill", "power-loss", "--target", "vip", "--speed", SPEED, "--cloud", file, "--json")
    results = Path(json.loads(nines(*drill, exits=(0, 1)))["results"])
    lines = {path.stem: list(map(json.loads, path.read_text().splitlines())) for path in results.glob("*.jsonl")}
    times = {event["what"]: event["time"] for event in lines["faults"]}
    seconds = times["healthy"] - times["heal"]
    row("power on to a healthy controller", "-", f"{seconds:.0f} s")
    for unit, share in cores_by_unit(lines.get("cores", []), times["heal"], seconds).most_common(12):
        row(f"  {unit}", "-", f"{share:.3f} cores")
    return seconds


def measure(commit: str) -> dict[str, float]:
    print(commit, flush=True)
    with lab_of(commit) as file:
        row("up, with the image if it is not cached", "-", f"{timed(lambda: nines('up', file))[0]:.0f} s")
        time.sleep(SETTLE_S)
        figures = {"idle CPU": idle("bench"), "no-op apply": no_op_apply("bench", lambda: nines("apply", file))}
        return figures | {"returning controller": returning_controller(file)}


def main(release: str = "fc8bf788") -> None:
    then, now = measure(release), measure("HEAD")
    for name, figure in now.items():
        row(f"{name}, HEAD / {release}", "0.50", f"{figure / then[name]:.2f}")


if __name__ == "__main__":
    main(*sys.argv[1:])
