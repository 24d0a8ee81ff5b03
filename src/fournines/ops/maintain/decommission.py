"""Empties a host and shuts it down, so that it can leave the cloud file.

    check -> move Ceph's data -> drain as for maintenance -> shut down -> wait until its heartbeats have expired

For a host that is already off, only the data and the wait remain. Idempotent.
"""

from __future__ import annotations

import contextlib
import json
import time
from collections.abc import Callable
from typing import Literal

from fournines.deploy.lock import cloud_lock
from fournines.deploy.transport import get_host
from fournines.errors import HostError, LockedError, NinesError
from fournines.events import Event, Observer
from fournines.hosts import Fleet, Power
from fournines.model.cloud import Cloud
from fournines.model.steps import Command
from fournines.ops.facts import MON, OSD, members
from fournines.ops.maintain.compute import require_removable
from fournines.ops.maintain.run import enter, require_drainable
from fournines.ops.maintain.site import ANSWER_S, Site
from fournines.services.ceph.onhost.ceph_retire import NOT_OUT
from fournines.services.ceph.osd import evacuation
from fournines.services.openstack.common import database
from fournines.services.openstack.nova.departures import unfinished_migrations
from fournines.state import State

_STAGE = "decommission"
_BACKFILL_S = 30 * 86400.0
_POLL_S = 5.0


def remove(host: str, connect: Callable[[], tuple[Cloud, State, Fleet]], observer: Observer) -> None:
    """Decommissions the host, and holds the cloud's lock except during the backfill. Raises NinesError.

    `connect` reads the cloud file, again after each wait: others may have changed the cloud meanwhile.
    """
    waited = 0.0
    while True:
        cloud, state, fleet = connect()
        get_host(fleet, host)
        try:
            with cloud_lock(cloud, state, fleet, f"remove {host}"):
                if decommission(site := Site(cloud, fleet, state.vault(), observer), host):
                    return
        except LockedError as error:
            if not waited:
                raise
            observer(Event("wait", _STAGE, f"the lock: {error.message}", host, time.monotonic() - waited))
            time.sleep(6 * _POLL_S)
        else:
            await_backfill(site, host)
            waited = time.monotonic()


def decommission(site: Site, host: str) -> bool:
    """The caller holds the lock. Raises NinesError.

    Returns False while Ceph moves the data: release the lock, call `await_backfill`, then this again.
    """
    running, cloud = _is_running(site, host), site.cloud
    if running:
        require_removable(site, host)
    if host in members(cloud, OSD) and (found := _ceph(site, host, "status"))["left"]:
        if running and found == {"left": NOT_OUT, "refused": ""}:
            require_drainable(site, host)
        if why := (found["left"] == NOT_OUT and found["refused"]) or _ceph(site, host, "out")["refused"]:
            raise _refused(host, why, "change the cloud file and apply it, then run it again")
        return False
    if running:
        for line in enter(site, host).left:
            site.note(_STAGE, line, host)
    _require_no_guests(site, host, running)
    if running:
        site.observer(Event("start", _STAGE, "shutting down", host))
        site.shut_down(host, "poweroff")
        site.wait(_STAGE, ANSWER_S, lambda: f"{host} to shut down" * _is_up(site, host), f"check the console of {host}")
    if seconds := heartbeat_expiry(cloud, host):
        end = time.monotonic() + seconds + 1
        site.wait(_STAGE, 2 * seconds, lambda: "its heartbeats to expire" * (time.monotonic() < end), "run it again")
    site.observer(Event("done", _STAGE, "empty and off", host))
    return True


def heartbeat_expiry(cloud: Cloud, host: str) -> float:
    """Seconds from the host's shutdown until `apply` deletes its services and agents."""
    roles, timers = cloud.host(host).roles, cloud.timers
    if not roles - {"storage"}:
        return 0
    return max(timers.service_down, timers.network_reassigned() if roles & {"network", "compute"} else 0)


def _responds(site: Site, host: str) -> bool:
    with contextlib.suppress(HostError):
        script = 'test "$(systemctl is-system-running)" != stopping'
        site.run(host, Command.shell(script, timeout=30))
        return True
    return False


def _powered(site: Site, host: str) -> bool:
    """False without a BMC that responds."""
    with contextlib.suppress(HostError):
        return isinstance(driver := site.fleet[host], Power) and driver.power() == "on"
    return False


def _is_up(site: Site, host: str) -> bool:
    return _powered(site, host) or _responds(site, host)


def _is_running(site: Site, host: str) -> bool:
    if _responds(site, host):
        return True

    # It may be booting after a fence, or a killed run may have begun its shutdown.
    def undecided() -> str:
        return f"{host} to respond or be powered off" if _powered(site, host) and not _responds(site, host) else ""

    site.wait(_STAGE, ANSWER_S, undecided, f"if it is dead: nines power off {host} --force")
    return _responds(site, host)


def _ceph(site: Site, host: str, verb: Literal["status", "out"]) -> dict[str, str]:
    """Runs `ceph_retire.py` on the first monitor host that succeeds."""
    mons = sorted(members(site.cloud, MON), key=lambda name: name == host)
    command, errors = evacuation(site.cloud, site.vault, host, verb), list[HostError]()
    for name in mons:
        try:
            return json.loads(site.run(name, command))
        except HostError as error:
            errors.append(error)
    raise errors[0]


def await_backfill(site: Site, host: str) -> None:
    """Waits until the backfill has ended or is stuck. Changes nothing, and so needs no lock. Raises NinesError."""
    began = time.monotonic()
    site.observer(Event("start", _STAGE, "moving its data to other OSDs", host))

    def left() -> str:
        time.sleep(_POLL_S)
        try:
            found = _ceph(site, host, "status")
        except HostError as error:
            return f"Ceph to respond: {error.message}"
        if found["left"] == NOT_OUT:
            raise _refused(host, "someone has marked its OSDs in again", "to resume, run it again")
        return "" if found["refused"] else found["left"] and f"Ceph: {found['left']}"

    site.wait(_STAGE, _BACKFILL_S, left, "see ceph status on a monitor's host, then run it again")
    site.observer(Event("done", _STAGE, "the backfill has ended", host, time.monotonic() - began))


def _require_no_guests(site: Site, host: str, running: bool) -> None:
    if host not in members(site.cloud, "nova-compute"):
        return
    servers = database.hosts(site.cloud, site.cloud.host(host).cell)
    asked = next((each.name for each in servers if each.name != host), host)
    query = f"SELECT count(*) FROM nova.instances WHERE host = '{host}' AND NOT deleted"
    if count := int(site.run(asked, Command(argv=("mariadb", "-N", "-B"), stdin=query, timeout=60))):
        remedy = f"migrate, evacuate or delete them: openstack server list --all-projects --host {host}"
        raise _refused(host, f"guests remain on it: {count}", remedy)
    query = f"SELECT count(*) FROM {unfinished_migrations(repr(host))} AND m.status IN ('finished', 'confirming')"
    if running and int(site.run(asked, Command(argv=("mariadb", "-N", "-B"), stdin=query, timeout=60))):
        remedy = f"have them confirmed or reverted: openstack server migration list --host {host}"
        raise _refused(host, "resizes away from it are unconfirmed", remedy)


def _refused(host: str, why: str, remedy: str) -> NinesError:
    return NinesError(f"cannot decommission {host}: {why}", remedy, code="DECOMMISSION-REFUSED")
