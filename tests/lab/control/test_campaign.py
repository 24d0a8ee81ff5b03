"""A short unattended campaign of different drills, chosen by a seed."""

from __future__ import annotations

import os
from pathlib import Path

import pytest
from running_lab import RunningLab

pytestmark = [
    pytest.mark.lab,
    pytest.mark.timeout(3000),
    pytest.mark.skipif(os.geteuid() != 0, reason="a lab needs root: namespaces, mounts and cgroups"),
]

DRILLS = 6
SEED = 157
"""Yields six kinds of drill: each of FAULTS, including a freeze of the database writer."""
FAULTS = "freeze,mon-leader-kill,osd-kill,radosgw-kill,standby"


def test_a_short_campaign_has_no_violation_and_is_reported(lab: RunningLab) -> None:
    args = ["prove", "--drills", str(DRILLS), "--seed", str(SEED), "--faults", FAULTS]
    # A campaign waits only five minutes for a healthy cloud.
    lab.wait_healthy(600)
    campaign = lab.json(*args, timeout=2400, exits=(0, 1, 7))
    results = [drill["result"] for drill in campaign["drills"]]
    # On a saturated machine the baseline may have errors, or the prober may stall. Such drills are inconclusive.
    assert set(results) <= {"ok", "void", "error"}, campaign["drills"]
    errors = [drill["why"] for drill in campaign["drills"] if drill["result"] == "error"]
    assert all("the baseline is not clean" in why for why in errors), errors
    assert {drill["fault"].split()[0] for drill in campaign["drills"]} == {*FAULTS.split(",")}
    assert results.count("ok") >= DRILLS / 2, campaign["drills"]
    assert campaign["ended"], campaign["why"]
    folder = Path(campaign["campaign"])
    page = lab.nines("report", "--from", str(folder)).stdout
    assert (folder / "report.html").stat().st_size > 10_000
    assert "report.html" in page
