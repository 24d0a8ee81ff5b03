"""Compute: disables nova-compute and migrates the guests, running ones live.

A drain changes nothing that a guest's owner chose. A guest that cannot move as it is stays, and is listed.
The mark also stops instance HA from fencing the host during its reboot, once the drain is complete.
"""

from __future__ import annotations

from collections.abc import Collection, Mapping, Sequence
from typing import Any

from fournines.errors import HostError, NinesError
from fournines.model.cloud import Cloud
from fournines.model.steps import Command
from fournines.ops.maintain import REASON, Duty, StillRunning, Views
from fournines.ops.maintain._cold_migration import migrate_stopped
from fournines.ops.maintain._guests import Guest
from fournines.ops.maintain._live_migration import LiveMigration
from fournines.ops.maintain._nova import HOST, Nova
from fournines.ops.maintain.site import Site
from fournines.services.instance_ha.onhost.instance_ha_rule import GUESTS_REMAIN
from fournines.services.openstack.common import database

SERVICE = "nova-compute"
_DOMAINS = Command(argv=("virsh", "-q", "list", "--uuid"), timeout=60)


class UnmovedError(NinesError):
    """Guests have nowhere to go, or their migrations have failed. They run on unharmed."""


class Compute(Duty):
    name = "compute"
    mark = ("nova", "disabled")

    def hosts(self, cloud: Cloud) -> tuple[str, ...]:
        return tuple(host.name for host in cloud.services[SERVICE].hosts) if SERVICE in cloud.services else ()

    def possible(self, site: Site, host: str, views: Views) -> None:
        nova = Nova(site, host)
        if why := _disabled_by_operator(_service(nova)):
            remedy = f"openstack compute service set --enable {host} {SERVICE}, then run it again"
            raise NinesError(
                f"{SERVICE} on {host} is already disabled: {why}", remedy, code="MAINTAIN-ALREADY-DISABLED"
            )
        if not nova.destinations() and (count := sum(each.running for each in nova.guests())):
            where = " of its cell" if site.cloud.cells else ""
            raise UnmovedError(
                f"cannot migrate {count} guests from {host}: no other compute host{where} is enabled and up",
                "add a compute host to the cloud file and apply it, or stop the guests",
                code="MAINTAIN-NO-COMPUTE-HOST",
            )

    def drain(self, site: Site, host: str) -> Sequence[str]:
        nova = Nova(site, host)
        # A repeated run must not get a host fenced that is already off.
        if _service(nova)["disabled_reason"] != GUESTS_REMAIN:
            _mark(nova, REASON)
        live = LiveMigration(nova)
        live.run()
        if cold := migrate_stopped(nova):
            # Owners may have started some of these meanwhile.
            live.run()
        guests = nova.guests()
        if failed := [f"{each.text}: {live.reasons[each.id]}" for each in guests if each.id in live.failed]:
            message = f"live migration from {host} failed: {'; '.join(failed)}"
            remedy = "see openstack server event list ID, and check the capacity of the other hosts"
            if any(each.status == "ERROR" for each in guests if each.id in live.failed):
                raise NinesError(message, remedy, code="MAINTAIN-MIGRATION-FAILED")
            raise UnmovedError(message, remedy, code="MAINTAIN-MIGRATION-FAILED")
        if site.cloud.cells:
            _require_listed(site, host, {each.id for each in guests})
        _mark(nova, GUESTS_REMAIN if guests else REASON)
        return [*_remaining(nova, guests, live.reasons, cold), *_unconfirmed(nova)]

    def undrain(self, site: Site, host: str) -> None:
        site.wait_healthy(self.name, host)
        nova = Nova(site, host)

        def down() -> str:
            return "" if _service(nova)["state"] == "up" else f"Nova to report {SERVICE} up"

        site.wait(self.name, 120, down, f"nines logs {host} {SERVICE}")
        _mark(nova, None)


def disable(site: Site, host: str) -> None:
    """Set the mark alone, so that the scheduler avoids the host."""
    _mark(Nova(site, host), REASON)


def immovable(site: Site, host: str) -> list[str]:
    """A line for each running guest that a drain is known to leave behind. Changes nothing. Raises NinesError."""
    if host not in Compute().hosts(site.cloud):
        return []
    nova = Nova(site, host)
    guests, zones = nova.guests(), nova.destinations()
    moves = ((each, nova.move(each, guests, zones)) for each in guests if each.running)
    return [f"{guest.text}: {move.why}" for guest, move in moves if move.verb == "stay"]


def running_guests(site: Site, host: str) -> list[str]:
    """The guests that have a process on the host, according to libvirt. Raises NinesError if that is unknown."""
    if host not in Compute().hosts(site.cloud) or not (domains := site.run(host, _DOMAINS).split()):
        return []
    names = {each.id: each.text for each in Nova(site, host).guests()}
    return sorted(names.get(each, f"{each} (not on this host in Nova)") for each in domains)


def require_removable(site: Site, host: str) -> None:
    """Raises NinesError if a drain is known not to empty the host. Changes nothing."""
    if host not in Compute().hosts(site.cloud):
        return
    Compute().possible(site, host, {})
    nova = Nova(site, host)
    stopped = [f"{each.text}: {each.reason}" for each in nova.guests() if each.kind == "immovable" and not each.running]
    if lines := [*immovable(site, host), *stopped, *_unconfirmed(nova, "&migration_type=resize")]:
        raise NinesError(
            f"guests depend on {host}: {'; '.join(lines)}",
            "resolve that with their owners, then run it again",
            code="MAINTAIN-GUEST-STUCK",
        )


def _remaining(nova: Nova, guests: Sequence[Guest], live: Mapping[str, str], cold: Mapping[str, str]) -> list[str]:
    """A line for each guest that is left, the running ones first."""
    lines: list[str] = []
    try:
        running = set(nova.site.run(nova.host, _DOMAINS).split())
    except HostError as error:
        running = {each.id for each in guests if each.running}
        lines.append(f"libvirt did not list its guests, so only Nova's records say which run: {error.message}")
    own = {each.id for each in guests}
    for stray in sorted(running - own):
        lines.append(StillRunning(f"{stray} STILL RUNS on the host: Nova does not list it there"))
    for guest in sorted(guests, key=lambda each: each.id not in running):
        first, second = (live, cold) if guest.running else (cold, live)
        why = first.get(guest.id) or second.get(guest.id) or "it arrived or changed during the drain; run it again"
        if guest.id in running:
            lines.append(StillRunning(f"{guest.text} STILL RUNS on the host: {why}"))
        else:
            lines.append(f"{guest.text} stays on the host, not running: {why}")
    for name in sorted(cold.keys() - own):
        if (server := nova.server(name)) and server["status"] == "ERROR":
            lines.append(f"{Guest.parse(server).text} is on {server[HOST]}: {cold[name]}")
    return lines


def _unconfirmed(nova: Nova, query: str = "") -> list[str]:
    """Resizes away from the host. Confirming one would take the choice to revert from its owner."""
    records = nova.migrations(f"source_compute={nova.host}&status=finished{query}")
    return [
        f"{Guest.parse(server).text} is on {server[HOST]}, but its resize can be neither confirmed nor reverted while"
        f" {nova.host} is down"
        for server in map(nova.server, dict.fromkeys(each["instance_uuid"] for each in records))
        if server and server["status"] == "VERIFY_RESIZE" and server[HOST] != nova.host
    ]


def _require_listed(site: Site, host: str, listed: Collection[str]) -> None:
    """With several cells, an override can make Nova's lists omit one that fails to answer."""
    query = (
        f"SET wsrep_sync_wait = 1; SELECT uuid FROM nova.instances WHERE host = '{host}' AND NOT deleted"
        " AND vm_state IN ('active', 'paused')"
    )
    message = f"no database server of its cell says whether guests still run on {host}"
    for member in database.hosts(site.cloud, site.cloud.host(host).cell):
        try:
            rows = site.run(member.name, Command(argv=("mariadb", "-N", "-B"), stdin=query, timeout=60))
        except HostError:
            continue
        if not (missing := {*rows.split()} - {*listed}):
            return
        message = f"{len(missing)} guests still run on {host}, which Nova did not list"
        break
    raise NinesError(message, "see nines status for its cell, then run it again", code="MAINTAIN-MIGRATION-FAILED")


def _service(nova: Nova) -> dict[str, Any]:
    if found := nova.services().get(nova.host):
        return found
    message = f"{SERVICE} on {nova.host} is not registered in Nova"
    raise NinesError(message, "nines apply", code="MAINTAIN-NOT-REGISTERED")


def _disabled_by_operator(service: Mapping[str, Any]) -> str:
    reason = service["disabled_reason"] or "no reason given"
    return "" if service["status"] == "enabled" or reason.startswith(REASON) else reason


def _mark(nova: Nova, reason: str | None) -> None:
    """Disable the service with that reason, or enable it."""
    found = _service(nova)
    if reason and (_disabled_by_operator(found) or (found["status"], found["disabled_reason"]) == ("disabled", reason)):
        return
    body = {"status": "disabled", "disabled_reason": reason} if reason else {"status": "enabled"}
    nova.put(f"/os-services/{found['id']}", body)
