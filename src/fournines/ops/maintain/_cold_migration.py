"""Cold migration of a drained host's stopped guests.

Best effort: a stopped guest loses nothing by staying, so a failure is reported and does not fail the maintenance.
"""

from __future__ import annotations

import time

from fournines.events import Event
from fournines.ops.maintain._guests import Guest
from fournines.ops.maintain._nova import HOST, Nova

MIGRATION_S = 1800.0
DISK_S = 100.0
"""Added to the timeout for each GB of the flavor's disks, which are copied in a cloud without Ceph."""
_POLL_S = 1.0
_UNFINISHED = ("pre-migrating", "migrating", "post-migrating", "finished")


def migrate_stopped(nova: Nova) -> dict[str, str]:
    """Migrate the guests one at a time, and return the ID of each that stays with the reason.

    First completes the migrations of a killed run, which Nova cannot confirm once the host is down.
    """
    for each in nova.migrations(f"source_compute={nova.host}&migration_type=migration"):
        # After an older record, the guest's present resize is its owner's.
        guest = each["instance_uuid"]
        if each["status"] in _UNFINISHED and nova.migrations(f"instance_uuid={guest}&limit=1")[0]["id"] == each["id"]:
            _complete(nova, guest)
    staying: dict[str, str] = {}
    guests, harmed = nova.guests(), False
    for guest in (each for each in guests if each.kind == "cold"):
        if harmed:
            staying[guest.id] = "an earlier cold migration ended in ERROR or timed out"
        elif why := nova.move(guest, guests, nova.destinations()).why or _start(nova, guest):
            staying[guest.id] = why
        elif why := _complete(nova, guest.id):
            staying[guest.id] = why
            harmed = nova.server(guest.id).get("status") in ("ERROR", "RESIZE")
    return staying


def _start(nova: Nova, guest: Guest) -> str:
    """Returns the reason if Nova refuses."""
    status, error = nova.send("POST", f"/servers/{guest.id}/action", {"migrate": None})
    return f"cold migration refused: {error}" if 400 <= status < 500 else ""


def _complete(nova: Nova, server: str) -> str:
    """Wait for the migration and confirm it. Returns the reason if it failed."""
    began, confirmed = time.monotonic(), False
    while found := nova.server(server):
        guest, seconds = Guest.parse(found), time.monotonic() - began
        if guest.status not in ("RESIZE", "VERIFY_RESIZE") or (confirmed and guest.status == "RESIZE"):
            failed = found[HOST] == nova.host or guest.status == "ERROR"
            return f"cold migration failed; see openstack server event list {server}" if failed else ""
        if guest.status == "VERIFY_RESIZE" and not guest.task and not confirmed:
            if guest.running:
                # Somebody else has migrated a running guest, and may want to revert that.
                return ""
            confirmed = not nova.send("POST", f"/servers/{server}/action", {"confirmResize": None})[1]
        if seconds > MIGRATION_S + DISK_S * (found["flavor"]["disk"] + found["flavor"]["ephemeral"]):
            return f"cold migration timed out after {seconds:.0f} s"
        nova.site.observer(Event("wait", "compute", f"{guest.name} (stopped) to migrate", nova.host, seconds))
        time.sleep(_POLL_S)
    return ""
