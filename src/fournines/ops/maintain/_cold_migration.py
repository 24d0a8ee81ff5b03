"""Cold migration of a drained host's stopped guests.

Best effort: a stopped guest loses nothing by staying, so a failure is reported and does not fail the maintenance.
"""

from __future__ import annotations

import contextlib
import time
from collections.abc import Sequence
from typing import Any

from fournines.clients.verify.client import failures
from fournines.events import Event
from fournines.ops.maintain._guests import Guest
from fournines.ops.maintain.site import Site, api_read

MIGRATION_S = 1800.0
"""The timeout of one migration. Without Ceph it copies the guest's disk."""
_POLL_S = 1.0
_SHUT_DOWN = 4
"""Nova's power state of a stopped guest."""
_UNFINISHED = ("pre-migrating", "migrating", "post-migrating", "finished")


def migrate_stopped(site: Site, sdk: Any, host: str, guests: Sequence[Guest]) -> dict[str, str]:
    """Migrate the guests one at a time, and return the ID of each that stays with the reason.

    First completes the migrations of a killed run, which Nova cannot confirm once the host is down.
    """
    unfinished = api_read(lambda: list(sdk.compute.migrations(source_compute=host, migration_type="migration")))
    for server in dict.fromkeys(each.server_id for each in unfinished if each.status in _UNFINISHED):
        _complete(site, sdk, host, server)
    staying: dict[str, str] = {}
    failure = ""
    for guest in guests:
        if guest.status != "SHUTOFF":
            staying[guest.id] = "Nova migrates only running and stopped guests"
        elif failure:
            # The others would most likely fail too, and a failure can leave a guest in ERROR.
            staying[guest.id] = "an earlier cold migration failed"
        elif failure := _start(sdk, guest) or _complete(site, sdk, host, guest.id):
            staying[guest.id] = failure
    return staying


def _start(sdk: Any, guest: Guest) -> str:
    """Returns the reason if Nova refuses."""
    try:
        sdk.compute.migrate_server(guest.id)
    except failures() as error:
        return f"cold migration refused: {' '.join(str(error).split())[:200]}"
    return ""


def _complete(site: Site, sdk: Any, host: str, server: str) -> str:
    """Wait for the migration and confirm it. Returns the reason if the guest has not left the host."""
    began = time.monotonic()
    while (seconds := time.monotonic() - began) < MIGRATION_S:
        found = api_read(lambda: sdk.compute.find_server(server, all_projects=True))
        if found is None:
            return ""
        if not found.task_state and found.status != "VERIFY_RESIZE":
            failed = found.compute_host == host or found.status == "ERROR"
            return f"cold migration failed; see nines logs {host} nova-compute" if failed else ""
        if found.status == "VERIFY_RESIZE" and not found.task_state:
            if found.power_state != _SHUT_DOWN:
                # Somebody else has migrated a running guest, and may want to revert that.
                return ""
            _confirm(sdk, server)
        site.observer(Event("wait", "compute", f"{found.name or server} (stopped) to migrate", host, seconds))
        time.sleep(_POLL_S)
    return f"cold migration timed out after {MIGRATION_S:.0f} s"


def _confirm(sdk: Any, server: str) -> None:
    """Nova has no task state for this, and refuses a repeated request; the next poll shows the result."""
    with contextlib.suppress(*failures()):
        sdk.compute.confirm_server_resize(server)
