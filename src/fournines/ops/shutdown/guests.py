"""Shuts the guests down, and sees them back."""

from __future__ import annotations

import json
import time
from collections.abc import Collection
from dataclasses import dataclass

from fournines.events import Event
from fournines.model.cloud import Cloud
from fournines.model.names import some
from fournines.model.steps import Command
from fournines.ops.maintain._nova import HOST, Nova
from fournines.ops.maintain.site import Site
from fournines.parallel import parallel
from fournines.polling import Pacer

_STAGE = "guests"
_DESTROY_S = 600.0
"""For powering off a full host's guests."""
_STALLED_S = 600.0
"""A compute host starts its guests one by one. The wait ends when none has started for this long."""
_POLL_S = 3.0


@dataclass(frozen=True, slots=True)
class Active:
    """The IDs of the guests that have a process."""

    running: frozenset[str]
    paused: frozenset[str]


def active(site: Site) -> Active:
    """Raises HostError."""
    command = Command.python("stop_guests.py", "list", flags="-c", timeout=120)
    found: dict[str, bool] = {}
    for output in parallel(lambda host: site.run(host, command), _hosts(site.cloud)):
        found |= json.loads(output)
    paused = frozenset(guest for guest in found if found[guest])
    return Active(frozenset(found) - paused, paused)


def stop(site: Site, timeout: float) -> list[str]:
    """Returns the guests that outlasted the timeout, and were powered off. Raises HostError."""
    command = Command.python("stop_guests.py", "stop", f"{timeout:g}", flags="-c", timeout=timeout + _DESTROY_S)

    def on(host: str) -> list[str]:
        began = time.monotonic()
        site.observer(Event("start", _STAGE, "shutting down", host))
        late: list[str] = json.loads(site.run(host, command))
        site.observer(Event("done", _STAGE, "shut down", host, time.monotonic() - began))
        return late

    return sorted(guest for late in parallel(on, _hosts(site.cloud)) for guest in late)


def await_running(site: Site, guests: Collection[str]) -> list[str]:
    """Wait until nova-compute has started these guests, and return those that stay down. Raises NinesError.

    One that it fails to start gets one hard reboot, which a guest with a TPM needs. One that its owner has stopped or
    deleted meanwhile is left alone.
    """
    nova, pacer = Nova(site, ""), Pacer(_POLL_S)
    waiting, rebooted, down = {*guests}, set[str](), list[str]()
    began = progressed = time.monotonic()
    site.observer(Event("start", _STAGE, "starting"))
    while True:
        before = len(waiting)
        waiting -= active(site).running
        for guest, server in zip([*waiting], parallel(nova.server, [*waiting]), strict=True):
            if not server or (not server["OS-EXT-STS:task_state"] and server["status"] not in ("ACTIVE", "ERROR")):
                waiting.remove(guest)
            elif server[HOST] in site.cloud.away or (guest in rebooted and _has_failed(server)):
                waiting.remove(guest)
                down.append(guest)
            elif _has_failed(server):
                rebooted.add(guest)
                nova.send("POST", f"/servers/{guest}/action", {"reboot": {"type": "HARD"}})
        now = time.monotonic()
        progressed = now if len(waiting) < before else progressed
        if not waiting or now - progressed > _STALLED_S:
            site.observer(Event("done", _STAGE, seconds=now - began))
            return sorted([*down, *waiting])
        site.observer(Event("wait", _STAGE, f"{some(sorted(waiting))} to start", seconds=now - began))
        pacer.sleep()


def _has_failed(server: dict[str, object]) -> bool:
    return server["status"] == "ERROR" and not server["OS-EXT-STS:task_state"]


def _hosts(cloud: Cloud) -> list[str]:
    return [host.name for host in cloud.having("compute") if host.name not in cloud.away]
