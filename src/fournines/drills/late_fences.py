"""Handles fences that interfere with a drill: one that reboots the target before the heal, and one that arrives late.

Pacemaker keeps retrying a failed fence, which can then power the host off while it rejoins.
"""

from __future__ import annotations

import time
from collections.abc import Callable, Sequence
from contextlib import suppress

from fournines.drills.faults import Fault
from fournines.drills.faults.power_loss import PowerLoss
from fournines.errors import HostError
from fournines.hosts import FENCE_SETTLE_S, Host, Power


def rebooted(fault: Fault, hosts: Sequence[Host]) -> list[str]:
    """The hosts whose power the fault has cut, but that are on again because the fence action was `reboot`."""
    parts = fault.parts([host.name for host in hosts])
    cut = {name for part, names in parts if isinstance(part, PowerLoss) for name in names}
    found: list[str] = []
    for host in hosts:
        with suppress(HostError):
            if host.name in cut and isinstance(host, Power) and host.power() == "on":
                found.append(host.name)
    return found


class LateFences:
    """Powers on the hosts that a late fence has powered off."""

    def __init__(self, hosts: Sequence[Host], now: Callable[[], float] = time.monotonic) -> None:
        self._hosts = hosts
        self._now = now
        self._off_since: dict[str, float] = {}

    def power_on_due(self) -> list[str]:
        """Power on each host that was first seen off at least `FENCE_SETTLE_S` ago, and return their names."""
        names: list[str] = []
        for host in self._hosts:
            try:
                if not isinstance(host, Power) or host.power() == "on":
                    self._off_since.pop(host.name, None)
                elif self._now() - self._off_since.setdefault(host.name, self._now()) >= FENCE_SETTLE_S:
                    host.power_on()
                    names.append(host.name)
            except HostError:
                # Retried on the next call. The wait for a healthy cloud reports a host that stays down.
                continue
        return names
