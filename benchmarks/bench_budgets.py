"""Focused drills of five failovers, beside their budgets and bounds (see scripts/bench).

The cases take turns, so a run that ends early has about equally many drills of each. Ctrl-C heals and summarizes.
"""

from __future__ import annotations

import argparse
import contextlib
import math
import os
import subprocess
import sys
import time
from collections import Counter
from collections.abc import Callable, Mapping, Sequence
from pathlib import Path
from statistics import median

from bench import REPOSITORY, lab_file, nines

from fournines.cli.clouds import connect, load
from fournines.drills.budget_rule import REASONS, combined
from fournines.drills.drill import drill
from fournines.drills.faults import named
from fournines.drills.interruptions import longest
from fournines.drills.report import ProbeReport, Report
from fournines.drills.report_text import bounds, seconds
from fournines.drills.windows import Windows
from fournines.errors import NinesError
from fournines.ops.maintain import in_maintenance

CASES = {
    "vip": ("power-loss", "vip", "keystone"),
    "writer": ("kill", "galera:primary", "keystone"),
    "storage": ("storage-host-power-loss", "storage", "ceph-osd"),
    "router": ("network-node-power-loss", "router", "guest-http"),
    "compute": ("compute-power-loss", "guests", "guest-http"),
}
"""Case -> (fault, target, focus)."""
WINDOWS = Windows(baseline=5, steady=6, failback=5)
"""No window is shorter than a deadline in focus. The fault is still held beyond the timers' bound, and the probes still
run until the cloud is healthy."""


def run_case(file: str, case: str, speed: float) -> Report:
    fault, target, focus = CASES[case]
    cloud, state, fleet = connect(file)
    return drill(
        cloud,
        fleet,
        state,
        named(fault),
        target,
        windows=WINDOWS,
        speed=speed,
        aside=lambda views: in_maintenance(cloud, views),
        focus=focus,
    )


def print_drill(report: Report) -> None:
    """The probes in focus, and any other that missed its budget."""
    for probe in report.probes:
        if not probe.background or probe.verdict == "missed":
            why = f": {REASONS[probe.reason]}" if probe.reason else " (not in focus)" if probe.background else ""
            print(
                f"  {probe.name:<12} {bounds(probe.failover):>11}  fail-back {bounds(probe.failback)}  "
                f"budget {_limit([probe.budget_s])}  {probe.verdict}{why}"
            )
    audits = [f"audit {each.name} {each.verdict}: {each.detail}" for each in report.audits if each.verdict != "ok"]
    for line in (*audits, *(f"VOID, not counted: {why}" for why in report.void), *report.notes, report.results):
        print(f"  {line}", flush=True)


def summary(reports: Mapping[str, Sequence[Report]]) -> str:
    """A row for each probe in focus, over the drills that are not void."""
    row = "{:<8} {:<11} {:>2} {:>6} {:>11} {:>6} {:>5}  {}".format
    lines = [row("case", "probe", "n", "median", "worst", "budget", "bound", "verdict")]
    for case, drills in reports.items():
        valid = [probe for each in drills if not each.void for probe in each.probes]
        for name in dict.fromkeys(probe.name for probe in valid if not probe.background):
            lines.append(row(case, name, *_figures([probe for probe in valid if probe.name == name])))
        if others := Counter(probe.name for probe in valid if probe.background and probe.verdict == "missed"):
            lines.append(f"{case:<8} missed, not in focus: {', '.join(f'{name} {n}' for name, n in others.items())}")
        if not valid:
            lines.append(f"{case:<8} no valid drill")
    return "\n".join([*lines, "Seconds, including fail-back. median: of upper bounds. worst: lower-upper."])


def _figures(probes: Sequence[ProbeReport]) -> tuple[object, ...]:
    middle = median(probe.interruption.upper_s or math.inf for probe in probes)
    verdicts = [probe.verdict for probe in probes]
    verdict = combined(verdicts)
    return (
        len(probes),
        seconds(None if math.isinf(middle) else middle, up=True),
        bounds(longest([probe.interruption for probe in probes])),
        _limit([probe.budget_s for probe in probes]),
        _limit([probe.bound_s for probe in probes]),
        f"{verdict or 'no budget'} in {verdicts.count(verdict)}",
    )


def _limit(values: Sequence[float | None]) -> str:
    return "-" if None in values else f"{round(max(values), 2):g}"


def measure(run: Callable[[str], Report], cases: Sequence[str], count: int, minutes: float = math.inf) -> bool:
    """Drill each case `count` times, and stop at a failed audit. Returns whether all drills ran and were ok."""
    reports: dict[str, list[Report]] = {case: [] for case in cases}
    until = time.monotonic() + 60 * minutes
    try:
        for number, case in ((number, case) for number in range(1, count + 1) for case in reports):
            if (began := time.monotonic()) >= until:
                print("time limit reached")
                break
            print(f"{case} {number}/{count}: ", end="", flush=True)
            try:
                report = run(case)
            except NinesError as error:
                print(f"not measured: {error}", flush=True)
                if error.code in ("DRILL-BASELINE-NOT-CLEAN", "DRILL-FOCUS-UNKNOWN"):
                    continue
                break
            took = time.monotonic() - began
            print(f"{report.drill} of {', '.join(report.hosts)}, {took:.0f} s, load {os.getloadavg()[0]:.1f}")
            print_drill(report)
            reports[case].append(report)
            if any(audit.verdict == "fail" for audit in report.audits):
                break
    finally:
        print(f"\n{summary(reports)}", flush=True)
    return all(sum(each.ok for each in drills) == count for drills in reports.values())


def main(argv: Sequence[str] | None = None) -> int:
    parser = argparse.ArgumentParser(prog="scripts/bench budgets", description=__doc__)
    parser.add_argument("file", nargs="?", help="cloud file of a running lab with its demo guest [default: build one]")
    parser.add_argument("--cases", default=",".join(CASES), help="[default: %(default)s]")
    parser.add_argument("--count", type=int, default=5, help="drills of each case [default: 5]")
    parser.add_argument("--minutes", type=float, default=math.inf, help="start no drill after this time")
    parser.add_argument("--speed", type=float, default=1, help="multiplier for the request rates in focus")
    args = parser.parse_args(argv)
    cases = args.cases.split(",")
    if unknown := [case for case in cases if case not in CASES]:
        parser.error(f"unknown case {unknown[0]!r}: choose from {', '.join(CASES)}")
    if min(args.count, args.minutes, args.speed) <= 0:
        parser.error("--count, --minutes and --speed must be positive")
    with contextlib.ExitStack() as stack:
        if not (file := args.file):
            subprocess.run([REPOSITORY / "scripts/system-packages"], check=True)
            cache = Path(os.environ.get("XDG_CACHE_HOME") or Path.home() / ".cache")
            os.environ.setdefault("NINES_STATE", str(cache / "nines-test"))
            file = str(stack.enter_context(lab_file()))
            nines("up", file)
        if load(file).provider != "lab":
            parser.error(f"{file} is not a lab: use nines drill --focus on real hosts")
        return int(not measure(lambda case: run_case(file, case, args.speed), cases, args.count, args.minutes))


if __name__ == "__main__":
    try:
        sys.exit(main())
    except NinesError as error:
        sys.exit(str(error))
    except KeyboardInterrupt as interrupt:
        sys.exit(f"not healed: {interrupt.__cause__}" if interrupt.__cause__ else 130)
