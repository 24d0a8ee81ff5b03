"""Observes the demo guest while instance HA recovers it."""

from __future__ import annotations

import time
from collections import Counter
from ipaddress import IPv4Address

import pytest
from running_lab import RunningLab

from fournines.clients.demo.ask import ask
from fournines.clients.demo.guest.status import GuestStatus
from fournines.errors import NinesError
from fournines.ops.facts import guests

RECOVERY_S = 240
"""Far longer than recovery takes. Drills measure the actual time."""


def wait_for_reboot(address: IPv4Address, before: GuestStatus) -> GuestStatus:
    """The guest's first status after a reboot, once it has its metadata and has mounted its disk."""
    end, seen = time.monotonic() + RECOVERY_S, ""
    while time.monotonic() < end:
        try:
            found = ask(address, timeout=2)
            if found.boot_id != before.boot_id and found.uuid == before.uuid and found.counter is not None:
                return found
            seen = f"boot {found.boot_id} of {found.uuid}, disk: {found.counter} {found.disk_error}"
        except (OSError, NinesError) as error:
            seen = str(error)
        time.sleep(0.5)
    pytest.fail(f"the guest did not reboot within {RECOVERY_S} s; last seen: {seen}")


def disk_counter(status: GuestStatus) -> int:
    assert status.counter is not None, "the guest has no disk"
    return status.counter


def guest_processes(lab: RunningLab) -> Counter[str]:
    running, _ = guests(lab.views(), lab.cloud)
    return Counter(guest for found in running.values() for guest in found)


def wait_recovered(lab: RunningLab) -> None:
    """Wait until the cloud is healthy, without running `nines up`."""
    end = time.monotonic() + RECOVERY_S
    while (done := lab.nines("status", exits=(0, 1))).returncode and time.monotonic() < end:
        time.sleep(2)
    assert done.returncode == 0, done.stdout + done.stderr
