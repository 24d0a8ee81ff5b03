"""Decides whether a guest of a failed host may already be running or starting elsewhere. Pure functions.

This relies on the following behaviour of Nova 31:

- An evacuated guest is listed on its old host until shortly after it runs: Nova saves `task_state` first, then `host`,
  and marks the migration done last. So migration records must be read before the guests.
- A record is `accepted` until the destination picks it up, then `pre-migrating`. A destination claims one guest at a
  time, which can take minutes for all of a full host.
- Each step up to `rebuild_spawning` expects the previous `task_state`, so one of two overlapping evacuations fails.
  After that step nothing stops a second evacuation, and two processes would write to one disk.
- Work that is interrupted by an exit of `nova-compute` is never resumed.
"""

from collections.abc import Iterable, Sequence
from dataclasses import dataclass, field
from datetime import UTC, datetime
from typing import Any, Literal

UNCLAIMED_S = 60.0
"""After this long, no destination will pick up an evacuation. If one still does, Nova fails it."""
STALE_S = 180.0
"""An evacuation without progress for this long has ended, unless its disk hangs. Nova waits 120 s for a port."""
SKEW_S = 2.0
"""Allowed clock skew. nova-compute takes at least this long to restart."""
GuestState = Literal["free", "moving", "unclear", "left"]
"""Safe to evacuate; being evacuated; unknown; an interrupted evacuation left a process on another host."""


@dataclass(frozen=True)
class HostStates:
    """The known state of the compute hosts."""

    running: dict[str, list[str]] = field(default_factory=dict[str, list[str]])
    """Host -> ids of the guests with a process there, from its last report."""
    nova_started: dict[str, float] = field(default_factory=dict[str, float])
    """Responding host -> start time of its nova-compute, in seconds since the epoch; 0: unknown."""
    off: frozenset[str] = frozenset()
    """Hosts that are confirmed to be powered off."""


def timestamp(text: str) -> float:
    """Seconds since the epoch, from either of Nova's two timestamp formats; both are UTC."""
    return datetime.fromisoformat(text.removesuffix("Z")).replace(tzinfo=UTC).timestamp()


def queue_of(own: Sequence[dict[str, Any]], records: Sequence[dict[str, Any]]) -> list[dict[str, Any]]:
    """A guest's records and all earlier ones. While these advance, its evacuation may only be waiting for its turn."""
    last = max((each["created_at"] for each in own), default="")
    return [each for each in records if each["created_at"] <= last]


def guest_state(
    guest: dict[str, Any],
    records: Sequence[dict[str, Any]],
    migrating_to: Iterable[str],
    others: HostStates,
    unchanged_s: float,
) -> tuple[GuestState, str]:
    """The guest's evacuation state, with an explanation for `unclear` and `left`.

    `records`: its unfinished evacuations from its host, read before the guest.
    `migrating_to`: hosts that it was being live-migrated to.
    `unchanged_s`: seconds since the guest or its `queue_of` last changed.
    """
    name, task = guest["id"], guest["OS-EXT-STS:task_state"] or ""
    pending = [each for each in records if not _interrupted(each, others)]
    destinations = {each["dest_compute"] for each in pending if each["dest_compute"]}
    home = guest["OS-EXT-SRV-ATTR:host"]
    elsewhere = {host for host, running in others.running.items() if host != home and name in running}
    if unresponsive := (destinations | elsewhere | set(migrating_to)) - others.nova_started.keys() - others.off:
        return "unclear", f"it may be running on {min(unresponsive)}, which is unresponsive"
    # Without a task state, an evacuation that no host has picked up cannot proceed.
    if destinations or (task.startswith("rebuild") and (pending or not records)):
        if unchanged_s < (STALE_S if destinations else UNCLAIMED_S):
            return "moving", ""
        if task == "rebuild_spawning" and records and not elsewhere:
            if destinations:
                remedy = "if that hangs, restart nova-compute there"
                return "unclear", f"{min(destinations)} is still spawning it after {unchanged_s:.0f} s; {remedy}"
            if len(pending) == len(records):
                remedy = f"if none is, openstack server set --state error {name}"
                return "unclear", f"an unknown host may still be spawning it after {unchanged_s:.0f} s; {remedy}"
    if elsewhere:
        return "left", f"an interrupted evacuation left a process on {min(elsewhere)}, which is destroyed first"
    return "free", ""


def _interrupted(record: dict[str, Any], others: HostStates) -> bool:
    """Whether the destination is off, or its nova-compute has restarted since the record last changed."""
    host, touched = record["dest_compute"], timestamp(record["updated_at"] or record["created_at"])
    return host in others.off or others.nova_started.get(host, 0) > touched + SKEW_S
