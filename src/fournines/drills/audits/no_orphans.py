"""Deleted guests leave no process, allocation, port or volume attachment."""

from __future__ import annotations

from collections.abc import Collection

from fournines.drills.audits import Audit, Evidence, Outcome
from fournines.drills.audits._guests import Running, poll_guests
from fournines.drills.inventory import Inventory
from fournines.ops.facts import AGENT


class NoOrphans(Audit):
    name = "no-orphans"
    service = AGENT

    def look(self, evidence: Evidence) -> tuple[Outcome, str]:
        return poll_guests(evidence, judge)


def judge(inventory: Inventory, running: Running, unreachable: Collection[str]) -> tuple[Outcome, str]:
    """`unreachable`: hosts whose processes are unknown."""
    known = {server.id for server in inventory.servers}
    processes = [(f"a process on {host}", each) for host, ids in running.items() for each in ids]
    # During a migration, the allocation on the source host belongs to the migration's id.
    allocations = [
        (f"an allocation on {' and '.join(sorted(providers))}", each)
        for each, providers in inventory.allocations.items()
        if each not in inventory.migrations
    ]
    ports = [(f"port {port.id}", port.server) for port in inventory.ports]
    attachments = [(f"an attachment of volume {what}", server) for what, server in inventory.attachments.items()]
    found = [*processes, *allocations, *ports, *attachments]
    if orphans := [f"{what} of {server}" for what, server in found if server not in known]:
        more = f"; and {len(orphans) - 5} more" if len(orphans) > 5 else ""
        return "fail", f"orphans of guests unknown to Nova: {'; '.join(orphans[:5])}{more}"
    if unreachable:
        return "unknown", f"could not check {', '.join(unreachable)}"
    return "ok", (
        f"{len(processes)} processes, {len(allocations)} allocations, {len(ports)} ports,"
        f" {len(attachments)} attached volumes, all owned by {len(known)} guests"
    )
