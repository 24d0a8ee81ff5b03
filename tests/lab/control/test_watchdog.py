"""The watchdog restarts a hung daemon."""

from __future__ import annotations

import os

import pytest
from running_lab import RunningLab, wait_until

pytestmark = [
    pytest.mark.lab,
    pytest.mark.timeout(1800),
    pytest.mark.skipif(os.geteuid() != 0, reason="a lab needs root: namespaces, mounts and cgroups"),
]

WATCHDOG = "python3 -IS /usr/local/lib/fournines/watchdog.py 30 10 </etc/fournines/watchdog.json"
"""The command that the timer runs, with a lower threshold."""


@pytest.mark.parametrize("unit", ["cinder-scheduler", "nova-conductor"])
def test_a_hung_daemon_is_restarted(lab: RunningLab, unit: str) -> None:
    before = lab.main_pid("c2", unit)
    lab.on("c2", "systemctl", "kill", "--signal=STOP", unit)
    output = ""

    def restarted() -> bool:
        nonlocal output
        output += lab.on("c2", "sh", "-c", WATCHDOG)
        return lab.main_pid("c2", unit) not in (before, "0")

    wait_until(restarted, f"{unit} to be restarted", 300)
    assert f"no heartbeat from {unit}.service for 30 s" in output
    assert output.count("restarting it") == 1, "a healthy daemon was restarted too"
    lab.wait_healthy()
