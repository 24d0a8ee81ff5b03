"""Live migration of all running guests of a host. No guest holds up the others."""

from __future__ import annotations

import time
from collections.abc import Sequence
from typing import Any

from fournines.errors import WaitError
from fournines.events import Event
from fournines.ops.maintain._guests import Guest
from fournines.ops.maintain._nova import Nova
from fournines.polling import Pacer
from fournines.services.instance_ha.onhost.server_groups import IN_PROGRESS, Move, is_recent

AT_ONCE = 2
"""Nova migrates one guest at a time (`max_concurrent_live_migrations`); the second is queued and ready."""
STALL_S = 600.0
"""Migrations are aborted once none has copied a byte for this long. Nova limits the total, to 800 s for each GiB."""
ABORT_S = 120.0
TASK_S = 300.0
"""How long customers' tasks, such as builds and snapshots, are awaited while nothing migrates."""
_POLL_S = 1.0
_WITH_FORCE = "compute 2.67"
"""The last microversion that can bypass the scheduler."""


class LiveMigration:
    def __init__(self, nova: Nova) -> None:
        self.nova = nova
        self.reasons: dict[str, str] = {}
        """Guest -> why it has not moved."""
        self.failed: set[str] = set()
        """Guests that should have been able to move."""
        self._requested: dict[str, str] = {}
        """Guest -> the request's error, if any."""
        self._settled: dict[str, Guest] = {}
        """Guests that stay, unless their state changes."""
        self._aborted: set[str] = set()
        self._progress: object = None
        self._began = self._progressed = time.monotonic()

    def run(self) -> None:
        """Raises WaitError if a stalled migration cannot be aborted."""
        pacer = Pacer(_POLL_S)
        while True:
            # Records first, so that a guest that is arriving is in one of the lists. Those of departed guests count
            # too: a shutdown before the source has cleaned up would leave their allocations in Placement.
            records = self.nova.migrations(f"host={self.nova.host}&limit=50")
            unfinished = sum(each["status"] in IN_PROGRESS and is_recent(each) for each in records)
            guests = self.nova.guests()
            copying = self._watch(guests)
            awaited = self._start_next(guests) or (f"unfinished migrations: {unfinished}" if unfinished else "")
            if not copying:
                if not awaited or time.monotonic() - self._progressed > TASK_S:
                    return
                self._report(awaited)
            pacer.sleep()

    def _start_next(self, guests: Sequence[Guest]) -> str:
        """Returns what is awaited; empty if nothing is left to do."""
        room = AT_ONCE - sum(each.task == "migrating" for each in guests if each.id in self._requested)
        awaited, zones = "", dict[str, str]()
        for guest in guests:
            if guest.id in self._requested and guest.task != "migrating":
                self._explain(guest)
            if self._settled.get(guest.id) == guest or guest.id in self.failed | self._aborted or guest.kind == "cold":
                continue
            if guest.kind == "live" and room <= 0:
                self.reasons[guest.id] = "earlier migrations did not start"
                continue
            zones = zones or (self.nova.destinations() if guest.kind == "live" else {})
            move = self.nova.move(guest, guests, zones)
            self.reasons[guest.id] = move.why
            if move.verb == "stay":
                self._settled[guest.id] = guest
                continue
            if move.verb != "wait":
                self._start(guest, move)
                room -= 1
            awaited = awaited or f"{guest.name} to migrate{f': {move.why}' * bool(move.why)}"
        return awaited

    def _start(self, guest: Guest, move: Move) -> None:
        target = {"host": move.hosts[0], "force": True} if move.hosts else {"host": None}
        body = {"os-migrateLive": {**target, "block_migration": "auto"}}
        status, error = self.nova.send("POST", f"/servers/{guest.id}/action", body, _WITH_FORCE)
        self.reasons[guest.id] = error and f"Nova refused: {error}"
        # 409 also means that its owner has just begun a task.
        raced = status == 409 and ("task_state" in error or "vm_state" in error)
        if status in (400, 403, 404, 409):
            self._settled |= {} if raced else {guest.id: guest}
        else:
            self._requested[guest.id], self._progressed = error, time.monotonic()

    def _explain(self, guest: Guest) -> None:
        """For a guest that is still here after its migration."""
        error = self._requested.pop(guest.id)
        if guest.id in self._aborted or (guest.kind != "live" and guest.status != "ERROR"):
            # In the second case its owner has stopped or deleted it meanwhile.
            return
        records = self.nova.migrations(f"instance_uuid={guest.id}&limit=1")
        status = records[0]["status"] if records else "unknown"
        if status in IN_PROGRESS and not error and is_recent(records[0]):
            # Nova resets the task before it records the result.
            self._requested[guest.id], self._settled[guest.id] = error, guest
        elif status == "cancelled" and not error:
            self._aborted.add(guest.id)
            self.reasons[guest.id] = "its migration was aborted; it may write to memory faster than the network copies"
        else:
            self.failed.add(guest.id)
            self.reasons[guest.id] = error or f"migration status {status}"

    def _watch(self, guests: Sequence[Guest]) -> bool:
        """Report the queued and running migrations, abort them if all stall, and return whether there are any."""
        found: dict[Guest, dict[str, Any]] = {
            guest: record
            for guest in guests
            if guest.task == "migrating"
            for record in self.nova.get(f"/servers/{guest.id}/migrations").get("migrations", [])[-1:]
        }
        keys = ("id", "status", "memory_processed_bytes", "disk_processed_bytes")
        if (progress := [[each[key] for key in keys] for each in found.values()]) != self._progress:
            self._progress, self._progressed = progress, time.monotonic()
        stalled = time.monotonic() - self._progressed
        active = {guest: each for guest, each in found.items() if each["status"] != "queued"} or found
        for guest, record in active.items():
            left = (record["memory_remaining_bytes"] or 0) + (record["disk_remaining_bytes"] or 0)
            self._report(f"{guest.name} to migrate: {f'{left >> 20} MiB left' if left else record['status']}")
            if stalled > STALL_S + ABORT_S and guest.id in self._aborted:
                raise WaitError(
                    f"the migration of {guest.text} has made no progress for {stalled:.0f} s, and cannot be aborted",
                    f"see nines logs {self.nova.host} nova-compute; a restart of that daemon resets the migration",
                    code="MAINTAIN-MIGRATION-TIMEOUT",
                )
            if stalled > STALL_S and guest.id not in self._aborted:
                self.nova.send("DELETE", f"/servers/{guest.id}/migrations/{record['id']}")
                self._aborted.add(guest.id)
                self.failed.add(guest.id)
                self.reasons[guest.id] = f"aborted after {STALL_S:.0f} s without progress"
        return bool(found)

    def _report(self, text: str) -> None:
        self.nova.site.observer(Event("wait", "compute", text, self.nova.host, time.monotonic() - self._began))
