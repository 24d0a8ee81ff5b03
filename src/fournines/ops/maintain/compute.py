"""Compute: disables nova-compute and migrates the guests, running ones live, to hosts that Nova's scheduler picks.

The same mark stops instance HA from fencing the host during its reboot, once no guest runs there.
"""

from __future__ import annotations

import time
from collections.abc import Sequence
from typing import Any

from fournines.clients.verify.client import failures
from fournines.errors import NinesError, WaitError
from fournines.events import Event
from fournines.model.cloud import Cloud
from fournines.model.steps import Command
from fournines.ops.maintain import REASON, Duty, Views
from fournines.ops.maintain._cold_migration import migrate_stopped
from fournines.ops.maintain._guests import Guest, Guests, next_step, sort
from fournines.ops.maintain.site import Site, api_read, api_write
from fournines.services.openstack.common import database

SERVICE = "nova-compute"
AT_ONCE = 2
"""Nova migrates one guest at a time (`max_concurrent_live_migrations`); the second is queued and ready."""
MIGRATION_S = 1800.0
"""The timeout of one migration. Nova also aborts a migration eventually, by its own timeouts."""
CLEANUP_S = 120.0
_POLL_S = 1.0
_ASYNCHRONOUS = "2.34"
"""From this microversion on, Nova responds at once and runs its pre-checks asynchronously."""


class Compute(Duty):
    name = "compute"
    mark = ("nova", "disabled")

    def hosts(self, cloud: Cloud) -> tuple[str, ...]:
        return tuple(host.name for host in cloud.services[SERVICE].hosts) if SERVICE in cloud.services else ()

    def possible(self, site: Site, host: str, views: Views) -> None:
        sdk = site.client().sdk
        found = api_read(lambda: list(sdk.compute.services(binary=SERVICE)))
        own = next((each for each in found if each.host == host), None)
        if own is None:
            raise _not_registered(host)
        if own.status != "enabled" and not (own.disabled_reason or "").startswith(REASON):
            why = own.disabled_reason or "no reason given"
            remedy = f"openstack compute service set --enable {host} {SERVICE}, then run it again"
            raise NinesError(
                f"{SERVICE} on {host} is already disabled: {why}", remedy, code="MAINTAIN-ALREADY-DISABLED"
            )
        guests = api_read(lambda: _guests(sdk, host))
        if guests.stuck:
            names = "; ".join(guest.text for guest in guests.stuck)
            raise NinesError(
                f"guests on {host} cannot be live-migrated in their current state: {names}",
                "wait for running tasks; confirm the resize of, unrescue, stop or delete the other guests",
                code="MAINTAIN-GUEST-STUCK",
            )
        if not _destinations(site.cloud, found, host) and (guests.movable or guests.moving):
            raise NinesError(
                f"cannot migrate {len(guests.movable)} guests from {host}: {_no_destination(site.cloud)}",
                "add a compute host to the cloud file and apply it, or stop the guests",
                code="MAINTAIN-NO-COMPUTE-HOST",
            )

    def take(self, site: Site, host: str) -> Sequence[str]:
        sdk = site.client().sdk
        _enable(sdk, host, reason=REASON)
        cold = _Drain(site, sdk, host).all()
        _await_cleanup(site, sdk, host)
        if site.cloud.cells:
            _require_drained(site, host)
        if cold and not _destinations(site.cloud, api_read(lambda: list(sdk.compute.services(binary=SERVICE))), host):
            staying = {guest.id: _no_destination(site.cloud) for guest in cold}
        else:
            staying = migrate_stopped(site, sdk, host, cold)
        return [f"{guest.text} stays on the host: {staying[guest.id]}" for guest in cold if guest.id in staying]

    def give(self, site: Site, host: str) -> None:
        site.wait_healthy(self.name, host)
        sdk = site.client().sdk

        def down() -> str:
            return "" if api_read(lambda: _service(sdk, host)).state == "up" else f"Nova to report {SERVICE} up"

        site.wait(self.name, 120, down, f"nines logs {host} {SERVICE}")
        _enable(sdk, host, reason=None)


def disable(site: Site, host: str) -> None:
    """Set the mark alone, so that the scheduler avoids the host."""
    _enable(site.client().sdk, host, reason=REASON)


class _Drain:
    """The live migration of all guests from one host."""

    def __init__(self, site: Site, sdk: Any, host: str) -> None:
        self.site, self.sdk, self.host = site, sdk, host
        self.tried: dict[str, float] = {}
        self.refused: dict[str, str] = {}

    def all(self) -> tuple[Guest, ...]:
        """Returns the guests that are not running. Raises NinesError naming the guests that failed to migrate."""
        while True:
            now = api_read(lambda: _guests(self.sdk, self.host))
            step = next_step(now, self.tried, AT_ONCE)
            for guest in step.start:
                self._start(guest)
            self._report(now)
            if not now.moving and not step.start:
                break
            time.sleep(_POLL_S)
        if step.failed or now.stuck:
            names = "; ".join(f"{each.text}: {self._why(each)}" for each in dict.fromkeys((*step.failed, *now.stuck)))
            raise NinesError(
                f"live migration from {self.host} failed: {names}",
                f"see nines logs {self.host} {SERVICE}, and check the capacity of the other hosts",
                code="MAINTAIN-MIGRATION-FAILED",
            )
        return now.cold

    def _start(self, guest: Guest) -> None:
        self.tried[guest.id] = time.monotonic()
        body = {"os-migrateLive": {"host": None, "block_migration": "auto"}}
        try:
            answer = self.sdk.compute.post(f"/servers/{guest.id}/action", json=body, microversion=_ASYNCHRONOUS)
            if answer.status_code >= 400:
                self.refused[guest.id] = " ".join(answer.text.split())[:200]
        except failures() as error:
            # Nova may have accepted the request anyway; the next poll shows that.
            self.refused[guest.id] = " ".join(str(error).split())[:200]

    def _report(self, now: Guests) -> None:
        for guest in now.moving:
            # A migration that an earlier run started is timed from now.
            seconds = time.monotonic() - self.tried.setdefault(guest.id, time.monotonic())
            self.site.observer(Event("wait", "compute", f"{guest.name} to migrate", self.host, seconds))
            if seconds > MIGRATION_S:
                raise WaitError(
                    f"{guest.text} is still migrating after {seconds:.0f} s",
                    f"abort or force-complete it: openstack server migration list --server {guest.id}",
                    code="MAINTAIN-MIGRATION-TIMEOUT",
                )

    def _why(self, guest: Guest) -> str:
        if guest.id in self.refused:
            return self.refused[guest.id]
        try:
            found = [each for each in self.sdk.compute.migrations() if each.server_id == guest.id]
        except failures():
            found = []
        return f"migration status {found[0].status}" if found else "Nova gave no reason"


def _await_cleanup(site: Site, sdk: Any, host: str) -> None:
    """A guest has its new host before the source has released its resources. A shutdown in between would leave the
    migration running and its allocation in Placement."""

    def left() -> str:
        found = api_read(lambda: list(sdk.compute.migrations(source_compute=host, status="running")))
        return f"{host} to finish migrations: {len(found)}" if found else ""

    try:
        site.wait("compute", CLEANUP_S, left, "")
    except WaitError as error:
        # An earlier crash leaves such a record for good.
        site.note("compute", error.message, host)


def _require_drained(site: Site, host: str) -> None:
    """With several cells, Nova's lists silently omit one that fails to answer."""
    query = (
        f"SET wsrep_sync_wait = 1; SELECT count(*) FROM nova.instances WHERE host = '{host}' AND NOT deleted"
        " AND vm_state IN ('active', 'paused')"
    )
    member = database.hosts(site.cloud, site.cloud.host(host).cell)[0].name
    if count := int(site.run(member, Command(awaits="", argv=("mariadb", "-N", "-B"), stdin=query, timeout=60))):
        message = f"{count} guests still run on {host}, which Nova did not list"
        raise NinesError(message, "see nines status for its cell, then run it again", code="MAINTAIN-MIGRATION-FAILED")


def _destinations(cloud: Cloud, services: Sequence[Any], host: str) -> list[Any]:
    """No guest migrates to another cell."""
    cell = cloud.host(host).cell
    excluded = {host, *(each.name for each in cloud.hosts if each.cell != cell)}
    return [each for each in services if each.host not in excluded and each.status == "enabled" and each.state == "up"]


def _no_destination(cloud: Cloud) -> str:
    return f"no other compute host{' of its cell' if cloud.cells else ''} is enabled and up"


def _service(sdk: Any, host: str) -> Any:
    """Raises NinesError if the service is not registered."""
    for each in sdk.compute.services(binary=SERVICE, host=host):
        return each
    raise _not_registered(host)


def _not_registered(host: str) -> NinesError:
    return NinesError(f"{SERVICE} on {host} is not registered in Nova", "nines apply", code="MAINTAIN-NOT-REGISTERED")


def _enable(sdk: Any, host: str, *, reason: str | None) -> None:
    """Enable the service, or disable it if a reason is given."""
    found = api_read(lambda: _service(sdk, host))
    if reason is None:
        api_write(lambda: sdk.compute.enable_service(found))
    elif found.status == "enabled":
        api_write(lambda: sdk.compute.disable_service(found, disabled_reason=reason))


def _has_pci(server: Any) -> bool:
    return "pci_passthrough:alias" in (server.flavor.extra_specs or ())


def _guests(sdk: Any, host: str) -> Guests:
    listed = sdk.compute.servers(all_projects=True, compute_host=host)
    return sort(
        Guest(each.id, each.name or each.id, each.status, each.task_state, int(each.power_state or 0), _has_pci(each))
        for each in listed
        # Nova may still list a guest that has just migrated away.
        if each.compute_host == host
    )
