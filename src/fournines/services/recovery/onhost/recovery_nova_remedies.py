"""How each of Nova's interrupted tasks ends. A failed remedy leaves the task set, so that a retry finds it."""

import syslog
from collections.abc import Callable
from contextlib import suppress
from functools import partial

from fournines.services.instance_ha.onhost.instance_ha_rollback import RELEASES
from fournines.services.recovery.onhost.recovery_access import Access, Row

Remedy = tuple[str, Callable[[], object] | None]
_REPEATABLE = (
    *("powering-off", "powering-on", "pausing", "unpausing", "suspending", "resuming", "updating_password"),
    *("rebooting", "reboot_pending", "reboot_started", "rebooting_hard", "reboot_pending_hard", "reboot_started_hard"),
    *("image_snapshot", "image_snapshot_pending", "image_pending_upload", "image_uploading", "image_backup"),
    *("shelving", "shelving_image_pending_upload", "shelving_image_uploading"),
)
"""Tasks that hold nothing but the task state. nova-compute's periodic task corrects the power state."""
_FAILS = ("rebuilding", "rebuild_block_device_mapping", "rebuild_spawning", "rescuing", "unrescuing", "spawning")
_HALF_MOVED = ("resize_migrating", "resize_migrated", "resize_finish", "resize_reverting")
_ADVICE = "check where it runs and its migrations, then use openstack server set --state"


def remedy(access: Access, cell: str, server: Row, move: Row | None) -> Remedy:
    """`move`: the server's latest migration, unless that has ended."""
    task, state, own = server["task_state"], server["vm_state"], _Server(access, cell, server, move)
    if task == "deleting":
        return "finish the deletion", own.delete
    if move and (move["cross_cell_move"] or move["migration_type"] == "evacuation") and task not in _REPEATABLE:
        return _ADVICE, None
    if move and not task:
        if move["status"] == "confirming" and state == "resized":
            return "confirm the resize again", partial(own.confirm, move)
        return "cancel its abandoned migration", partial(own.end_move, own.clear)
    if state == "shelved_offloaded" and not server["host"]:
        # From ERROR it could never be unshelved.
        return "keep it shelved", own.keep_shelved
    if state == "shelved":
        return ("finish the shelving", own.offload) if task == "shelving_offloading" else ("clear the task", own.clear)
    if state == "building" or task in _FAILS:
        return "set it to ERROR", own.fail
    if task in _REPEATABLE:
        return "clear the task", own.clear
    if task == "resize_prep" or (task == "migrating" and (not move or move["status"] == "accepted")):
        return "cancel the move, which had not begun", partial(own.end_move, own.clear)
    if task in _HALF_MOVED:
        return "set it and its migration to ERROR", partial(own.end_move, own.fail)
    return _ADVICE, None


class _Server:
    def __init__(self, access: Access, cell: str, row: Row, move: Row | None) -> None:
        self._access, self._cell, self._row, self._move = access, cell, row, move
        self._path = f"/servers/{row['uuid']}"

    def clear(self) -> None:
        """The API's reset would also overwrite a stopped guest's state."""
        self._access.update("nova", "instances", self._row, {"task_state": None}, self._cell)

    def fail(self) -> None:
        self._act({"os-resetState": {"state": "error"}})

    def delete(self) -> None:
        self._repeat(partial(self._access.request, "nova", "DELETE", self._path))

    def offload(self) -> None:
        self._repeat(partial(self._act, {"shelveOffload": None}))

    def _repeat(self, request: Callable[[], object]) -> None:
        """Nova does not accept the request while its task is set."""
        self.clear()
        try:
            request()
        except Exception:
            idle = {"uuid": self._row["uuid"], "vm_state": self._row["vm_state"], "task_state": None, "deleted": 0}
            with suppress(RuntimeError):
                self._access.update("nova", "instances", idle, {"task_state": self._row["task_state"]}, self._cell)
            raise

    def keep_shelved(self) -> None:
        path = f"/allocations/{self._row['uuid']}"
        if self._access.request("placement", "GET", path)["allocations"]:
            self._access.request("placement", "DELETE", path)
        self.clear()

    def end_move(self, then: Callable[[], None]) -> None:
        if self._move:
            nova = self._access.api("nova")
            guest = nova.request("GET", self._path)["server"]
            for what in (each for release in RELEASES for each in release(nova, guest)):
                syslog.syslog(syslog.LOG_NOTICE, f"server {guest['id']}: released {what}")
            self._set_status(self._move, self._move["status"], "error")
        then()

    def confirm(self, move: Row) -> None:
        services = self._access.request("nova", "GET", "/os-services?binary=nova-compute")["services"]
        if not any(each["host"] == move["source_compute"] and each["state"] == "up" for each in services):
            raise RuntimeError(f"its source host {move['source_compute']} is down")
        self._set_status(move, "confirming", "finished")
        try:
            self._act({"confirmResize": None})
        except Exception:
            # The source may have dropped its copy, so the owner must not revert.
            self._set_status(move, "finished", "confirming")
            raise

    def _set_status(self, move: Row, old: str, new: str) -> None:
        self._access.update("nova", "migrations", {"id": move["id"], "status": old}, {"status": new}, self._cell)

    def _act(self, body: Row) -> None:
        self._access.request("nova", "POST", f"{self._path}/action", body)
