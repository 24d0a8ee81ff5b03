"""A daemon that hangs, on the standing lab."""

from __future__ import annotations

import os

import pytest
from standing_lab import Standing, until

pytestmark = [
    pytest.mark.lab,
    pytest.mark.timeout(1800),
    pytest.mark.skipif(os.geteuid() != 0, reason="a lab needs root: namespaces, mounts and cgroups"),
]

LOOK = "python3 -IS /usr/local/lib/fournines/watchdog.py 30 10 </etc/fournines/watchdog.json"
"""As its timer has it look, but with less patience."""


@pytest.mark.parametrize("unit", ["cinder-scheduler", "nova-conductor"])
def test_a_daemon_that_hangs_is_started_again(standing: Standing, unit: str) -> None:
    before = standing.main_process("c2", unit)
    standing.on("c2", "systemctl", "kill", "--signal=STOP", unit)
    told = ""

    def started() -> bool:
        nonlocal told
        told += standing.on("c2", "sh", "-c", LOOK)
        return standing.main_process("c2", unit) not in (before, "0")

    until(started, f"{unit} to be started again", 300)
    assert f"no heartbeat from {unit}.service for 30 s" in told
    assert told.count("restarting it") == 1, "one that was well was started again too"
    standing.well()
