"""Restarts guests that crashed on a live host."""

import math
import time
from dataclasses import dataclass, field

from fournines.services.instance_ha.onhost.instance_ha_apis import Nova
from fournines.services.instance_ha.onhost.instance_ha_evacuation import log
from fournines.services.instance_ha.onhost.instance_ha_hosts import Watch
from fournines.services.instance_ha.onhost.instance_ha_policy import after_crash
from fournines.services.openstack.common.onhost.openstack_client import ApiError

RETRY_S, MAX_RETRY_S = 20.0, 1280.0
"""Initial and maximum delay of the exponential backoff between restarts of a crashing guest."""
STABLE_S = 60.0
"""The backoff resets once a guest has run for this long plus twice its last delay."""
_REQUESTS = {"reboot": {"reboot": {"type": "HARD"}}, "start": {"os-start": None}, "confirm": {"confirmResize": None}}


@dataclass
class CrashedGuests:
    starts: dict[str, tuple[int, float]] = field(default_factory=dict[str, tuple[int, float]])
    """Crashed guest -> (number of restarts, time of the last attempt)."""

    def restart(self, nova: Nova, hosts: dict[str, Watch]) -> None:
        """With exponential backoff: on a host that is out of memory, each start gets another guest OOM-killed."""
        now = time.monotonic()
        for name, watch in hosts.items():
            report = watch.report or {}
            if watch.missed or not report.get("admitted"):
                continue
            for guest in report["crashed"]:
                times, last = self.starts.get(guest, (0, -math.inf))
                wait = min(RETRY_S * 2 ** min(max(0, times - 1), 9), MAX_RETRY_S)
                if now - last >= wait:
                    times = 0 if now - last > 2 * wait + STABLE_S else times
                    self.starts[guest] = times + _start(nova, name, guest), now


def _start(nova: Nova, host: str, guest: str) -> bool:
    """Take the next step if Nova still has the guest on that host. Returns whether it was restarted."""
    try:
        server = nova.request("GET", f"/servers/{guest}")["server"]
        if server["OS-EXT-SRV-ATTR:host"] != host:
            return False
        if step := after_crash(server, nova.action_log(guest, users_only=True)):
            nova.act(guest, _REQUESTS[step])
            log(f"{host}: guest {guest} crashed; {'confirming its resize' if step == 'confirm' else 'restarting it'}")
        return step in ("reboot", "start")
    except ApiError as error:
        if error.status != 404:
            log(f"{host}: guest {guest} crashed, and restarting it failed: {error}")
    return False
