"""Queries the health servers of Galera members."""

from __future__ import annotations

import time

from running_lab import RunningLab


def member_status(lab: RunningLab, host: str) -> str:
    """The member's status from its health server, which also responds while mariadbd is down."""
    return lab.on(host, "sh", "-c", "curl -s http://$(hostname):9200/synced").strip()


def wait_for_status(lab: RunningLab, hosts: list[str], wanted: str) -> None:
    end = time.monotonic() + 180
    for host in hosts:
        while wanted not in (output := member_status(lab, host)):
            assert time.monotonic() < end, f"{host}: {output}"
            time.sleep(0.5)
