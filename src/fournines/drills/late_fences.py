"""Fences that interfere with a drill: those that reboot its target before the heal, and those that come late.

One that could not reach a host is tried ever since, and finds it on its way back.
"""

from __future__ import annotations

import time
from collections.abc import Callable, Sequence
from contextlib import suppress

from fournines.drills.faults import Fault
from fournines.drills.faults.power_loss import PowerLoss
from fournines.errors import HostError
from fournines.hosts import FENCED_S, Host, Power


def rebooted(fault: Fault, hosts: Sequence[Host]) -> list[str]:
    """Names of the hosts whose power that fault has cut, and that are on again: the fence action was `reboot`."""
    parts = fault.parts([host.name for host in hosts])
    cut = {name for part, names in parts if isinstance(part, PowerLoss) for name in names}
    found: list[str] = []
    for host in hosts:
        with suppress(HostError):
            if host.name in cut and isinstance(host, Power) and host.power() == "on":
                found.append(host.name)
    return found


class LateFences:
    """Switches hosts on again that such a fence has switched off."""

    def __init__(self, hosts: Sequence[Host], now: Callable[[], float] = time.monotonic) -> None:
        self._hosts = hosts
        self._now = now
        self._off_since: dict[str, float] = {}

    def undone(self) -> list[str]:
        """Names of those that are switched on now: `FENCED_S` after they were first seen off."""
        names: list[str] = []
        for host in self._hosts:
            try:
                if not isinstance(host, Power) or host.power() == "on":
                    self._off_since.pop(host.name, None)
                elif self._now() - self._off_since.setdefault(host.name, self._now()) >= FENCED_S:
                    host.power_on()
                    names.append(host.name)
            except HostError:
                # Whether it comes back is judged by the wait for a healthy cloud, which asks again.
                continue
        return names
