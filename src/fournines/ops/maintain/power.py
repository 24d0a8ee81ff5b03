"""Powering hosts on and off through their BMCs."""

from __future__ import annotations

import time
from collections.abc import Collection

from fournines.errors import HostError, NinesError
from fournines.events import Event
from fournines.hosts import FENCE_SETTLE_S, Mains, Power
from fournines.model.names import some
from fournines.model.steps import Command
from fournines.ops.facts import guests
from fournines.ops.maintain import in_maintenance
from fournines.ops.maintain.plan import majorities
from fournines.ops.maintain.site import ANSWER_S, Site
from fournines.parallel import parallel

_STAGE = "power"
_LOGIN = Command(awaits="a login", argv=("true",), timeout=15)


def switch(site: Site, name: str) -> Power:
    """That host's power control. Raises HostError for a host without a BMC."""
    host = site.fleet[name]
    if not isinstance(host, Power):
        raise HostError(
            name, "it has no BMC", "give it a bmc in the cloud file, or use its power button", code="POWER-NO-BMC"
        )
    return host


def power_on(site: Site, name: str) -> bool:
    """Power a host on and wait until it accepts SSH; returns whether it was off. Raises HostError, WaitError."""
    was_off = switch(site, name).power() == "off"
    _start(site, name)
    _await_login(site, [name])
    return was_off


def power_on_all(site: Site) -> list[str]:
    """Power on every host whose BMC reports Off, wait until these accept SSH, and return their names.

    A host without a BMC, or with an unreachable one, is skipped. Raises HostError when a BMC refuses to power on, and
    WaitError when a host does not boot.
    """

    def off(name: str) -> bool:
        host = site.fleet[name]
        try:
            return isinstance(host, Power) and host.power() == "off"
        except HostError as error:
            site.note(_STAGE, f"power state unknown: {error.message}", name)
            return False

    every = [host.name for host in site.cloud.hosts]
    names = [name for name, found in zip(every, parallel(off, every), strict=True) if found]
    if names:
        parallel(lambda name: _start(site, name), names)
        _await_login(site, names)
    return names


def power_off(site: Site, name: str, *, force: bool = False) -> bool:
    """Cut a host's power without a shutdown; returns whether it was on.

    Raises NinesError, with nothing changed, unless the host is in maintenance, runs no guest and every quorum holds
    without it, or `force` is given.
    """
    host = switch(site, name)
    if host.power() == "off":
        return False
    if not force:
        _require_spare(site, name)
    began = time.monotonic()
    site.observer(Event("start", _STAGE, "powering off", host=name))
    host.power_off()
    site.observer(Event("done", _STAGE, "powered off", host=name, seconds=time.monotonic() - began))
    return True


def power_cycle(site: Site, name: str, *, force: bool = False) -> bool:
    """`power_off`, then `power_on`."""
    if power_off(site, name, force=force):
        # A fence agent that missed the power-off would power the booting host off again.
        time.sleep(FENCE_SETTLE_S)
    return power_on(site, name)


def _require_spare(site: Site, name: str) -> None:
    views = site.look()
    if name not in in_maintenance(site.cloud, views):
        raise NinesError(
            f"{name} is not in maintenance: cutting its power would crash its guests and services",
            f"nines maintain {name} first; for a host that hangs, add --force",
            code="POWER-NOT-IN-MAINTENANCE",
        )
    found, unknown = guests(views, site.cloud)
    if name in unknown:
        message = f"whether guests still run on {name} is unknown: its state could not be read"
        raise NinesError(message, "see nines status; --force crashes any that do", code="POWER-GUESTS-UNKNOWN")
    if running := found.get(name):
        message = f"guests that could not move still run on {name}: {some(running)}"
        raise NinesError(message, f"nines maintain {name} says why; --force crashes them", code="POWER-GUESTS-RUN")
    if views[name].reachable and (lost := majorities(site.cloud, views, name)):
        message = f"quorum would be lost without {name}: {'; '.join(lost)}"
        raise NinesError(message, "see nines status, and bring the others back first", code="POWER-NO-QUORUM")


def _start(site: Site, name: str) -> None:
    host, began = switch(site, name), time.monotonic()
    site.observer(Event("start", _STAGE, "powering on", host=name))
    if isinstance(host, Mains):
        # A killed drill may have left the mains power cut.
        host.restore_mains()
    host.power_on()
    site.observer(Event("done", _STAGE, "powered on", host=name, seconds=time.monotonic() - began))


def _await_login(site: Site, names: Collection[str]) -> None:
    booting, began = [*names], time.monotonic()

    def unreachable(name: str) -> bool:
        try:
            site.run(name, _LOGIN)
        except HostError as error:
            if error.code == "AGENT-HOST-KEY":
                raise
            return True
        return False

    def left() -> str:
        booting[:] = [name for name, found in zip(booting, parallel(unreachable, booting), strict=True) if found]
        return f"{', '.join(booting)} to boot and accept SSH" if booting else ""

    site.observer(Event("start", "boot", ", ".join(names)))
    site.wait("boot", ANSWER_S, left, "check its console; nines ssh HOST shows why a login fails")
    site.observer(Event("done", "boot", ", ".join(names), seconds=time.monotonic() - began))
