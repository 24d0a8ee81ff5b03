"""Runs drills on a machine that may be too slow to measure them."""

from __future__ import annotations

import json
import re
from typing import Any

import pytest
from running_lab import RunningLab

from fournines.drills.request_rate import default_rate

TOO_SLOW = re.compile(r"the prober (was|stalled)|requests were bad \(deadline \d+\)")
"""Matches a drill's complaint that this machine is too slow. Does not match if requests failed for other reasons."""


def conclusive_drill(lab: RunningLab, *args: str, speed: float | None = None) -> dict[str, Any]:
    """Run a drill and return its report. A void drill (exit 7) is retried, up to three attempts; a failed audit is not.

    If this machine was too slow in every attempt, a void report is returned: its audits still count. The request rate
    is reduced: the full rate saturates two slow cores, and a host then takes minutes to return. A test that
    judges no outage may ask for a lower `speed`.
    """
    outputs: list[str] = []
    void: dict[str, Any] = {}
    # The default rate on slow cores, but at least one token every 2 s, or a failover could fall between two requests.
    for rate in (speed,) * 3 if speed else (min(0.5, max(0.25, default_rate(lab.cloud))), 0.25, 0.25):
        done = lab.nines("drill", *args, "--speed", str(rate), "--json", timeout=1200, exits=(0, 1, 7))
        if done.returncode != 7:
            return json.loads(done.stdout)
        outputs.append(done.stdout[-2000:] + done.stderr[-2000:])
        if "audits" in (report := json.loads(done.stdout or "{}")):
            void = report
    if void and all(TOO_SLOW.search(each) for each in outputs):
        print("void:", *void["void"])
        return void
    pytest.fail("three consecutive void drills:\n" + "\n".join(outputs))


def failed_audits(report: dict[str, Any]) -> list[str]:
    """A line for each audit that failed or was inconclusive."""
    return [
        f"{audit['name']}: {audit['verdict']}, {audit['detail']}"
        for audit in report["audits"]
        if audit["verdict"] != "ok"
    ]
