"""Empties a host and shuts it down, so that it can leave the cloud file.

    check -> move Ceph's data -> drain as for maintenance -> shut down -> wait until its heartbeats have expired

For a host that is already off, only the data and the wait remain. Idempotent.
"""

from __future__ import annotations

import contextlib
import time

from fournines.errors import HostError, NinesError
from fournines.events import Event
from fournines.hosts import Power
from fournines.model.steps import Command
from fournines.ops.facts import MON, OSD, members
from fournines.ops.maintain.run import enter, require_drainable
from fournines.ops.maintain.site import ANSWER_S, Site
from fournines.services.ceph.osd import evacuation
from fournines.services.openstack.common import database

_STAGE = "decommission"
_BACKFILL_S = 30 * 86400.0
_POLL_S = 5.0


def decommission(site: Site, host: str) -> None:
    """The caller holds the lock. Raises NinesError."""
    running, cloud = _is_running(site, host), site.cloud
    mon = next((name for name in members(cloud, MON) if name != host), host) if host in members(cloud, OSD) else None
    if mon and (why := site.run(mon, evacuation(cloud, site.vault, host, "misfit")).strip()):
        raise _refused(host, why, "change the cloud file and apply it, then run it again")
    if mon:
        if running:
            require_drainable(site, host)
        _move_data(site, host, mon)
    if running:
        for line in enter(site, host).left:
            site.note(_STAGE, line, host)
    _require_no_guests(site, host)
    if running:
        site.observer(Event("start", _STAGE, "shutting down", host))
        site.shut_down(host, "poweroff")
        site.wait(_STAGE, ANSWER_S, lambda: f"{host} to shut down" * _is_up(site, host), f"check the console of {host}")
    if cloud.host(host).roles - {"storage"}:
        # Until then, `apply` refuses to cut off daemons that Nova or Neutron take to be alive.
        end = time.monotonic() + max(cloud.timers.service_down, cloud.timers.agent_down) + 1
        site.wait(_STAGE, ANSWER_S, lambda: "its heartbeats to expire" * (time.monotonic() < end), "run it again")
    site.observer(Event("done", _STAGE, "empty and off", host))


def _responds(site: Site, host: str) -> bool:
    with contextlib.suppress(HostError):
        script = 'test "$(systemctl is-system-running)" != stopping'
        site.run(host, Command(awaits="", argv=("sh", "-c", script), timeout=30))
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


def _move_data(site: Site, host: str, mon: str) -> None:
    began, command = time.monotonic(), evacuation(site.cloud, site.vault, host, "out")
    site.observer(Event("start", _STAGE, "moving its data to other OSDs", host))

    def left() -> str:
        if why := site.run(mon, command).strip():
            time.sleep(_POLL_S)
        return why and f"Ceph: {why}"

    site.wait(_STAGE, _BACKFILL_S, left, f"see ceph status on {mon}, then run it again")
    site.observer(Event("done", _STAGE, "moved its data", host, time.monotonic() - began))


def _require_no_guests(site: Site, host: str) -> None:
    if host not in members(site.cloud, "nova-compute"):
        return
    servers = database.hosts(site.cloud, site.cloud.host(host).cell)
    asked = next((each.name for each in servers if each.name != host), host)
    query = f"SELECT count(*) FROM nova.instances WHERE host = '{host}' AND NOT deleted"
    if count := int(site.run(asked, Command(awaits="", argv=("mariadb", "-N", "-B"), stdin=query, timeout=60))):
        remedy = f"migrate, evacuate or delete them: openstack server list --all-projects --host {host}"
        raise _refused(host, f"guests remain on it: {count}", remedy)


def _refused(host: str, why: str, remedy: str) -> NinesError:
    return NinesError(f"cannot decommission {host}: {why}", remedy, code="DECOMMISSION-REFUSED")
