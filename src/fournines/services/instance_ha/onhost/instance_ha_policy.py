"""Which guests of a failed host are evacuated, in which order, and in which power state; which crashed ones restart.

Nova evacuates only guests that are active, stopped or in ERROR. The others are reset to ERROR first, after which only
the action log shows what their owner wanted.
"""

from collections.abc import Collection, Iterable, Mapping, Sequence
from dataclasses import dataclass, field
from typing import Any, Literal

MOVABLE = ("active", "stopped", "error")
HALTED = ("paused", "suspended", "rescued")
"""Their memory or rescue system is lost with the host, so they return stopped."""
DELETING = ("deleting", "soft-deleting")
_STOPS = ("stop", "pause", "suspend", "rescue")
_STARTS = ("create", "start", "reboot", "restore", "unshelve", "unpause", "resume", "unrescue")
_MOVES = ("live-migration", "migrate", "resize", "confirmResize", "revertResize")
Guest = Mapping[str, Any]


@dataclass(frozen=True)
class Policy:
    """The operator's choices, by guest ID or project ID."""

    priorities: Mapping[str, int] = field(default_factory=dict[str, int])
    excluded: Collection[str] = ()

    def priority(self, guest: Guest) -> int:
        return self.priorities.get(guest["id"], self.priorities.get(guest.get("tenant_id", ""), 0))

    def rank(self, guest: Guest) -> tuple[int, bool]:
        """The sort key. Within a priority, running guests go first."""
        return -self.priority(guest), guest["OS-EXT-STS:vm_state"] not in ("active", "resized")

    def obstacle(self, guest: Guest) -> str:
        """Why the guest must stay on its host; empty if it may leave."""
        if guest["OS-EXT-STS:task_state"] in DELETING:
            return ""
        if guest["id"] in self.excluded or guest.get("tenant_id") in self.excluded:
            return "services.instance-ha.exclude lists it"
        if (state := guest["OS-EXT-STS:vm_state"]) not in (*MOVABLE, *HALTED, "resized", "building"):
            # Nova would create a missing disk from the guest's original image.
            return f"it is {state}, and may have no disk"
        return ""

    def is_ordinary(self, guest: Guest) -> bool:
        """Whether Masakari, which knows nothing of this module, would treat the guest the same."""
        idle = guest["OS-EXT-STS:vm_state"] in MOVABLE and not guest["OS-EXT-STS:task_state"]
        return idle and not self.priority(guest) and not self.obstacle(guest)


def next_step(guest: Guest) -> Literal["delete", "reset", "confirm", "evacuate"]:
    """For a guest without an obstacle. Invariant: `evacuate` only without a task, in a state that Nova accepts."""
    state, task = guest["OS-EXT-STS:vm_state"], guest["OS-EXT-STS:task_state"]
    if task in DELETING:
        return "delete"
    if not task and state == "resized":
        return "confirm"
    return "reset" if task or state not in MOVABLE else "evacuate"


def after_crash(guest: Guest, actions: Iterable[str]) -> Literal["reboot", "start", "confirm"] | None:
    """The next step for a guest whose process has crashed. `actions`: those of users, newest first.

    Nova neither starts nor reboots a guest in an unconfirmed resize or in rescue. The latter waits for its owner.
    """
    state = guest["OS-EXT-STS:vm_state"]
    if guest["OS-EXT-STS:task_state"]:
        return None
    if state == "active":
        return "reboot"
    if state not in ("stopped", "error", "resized") or stopped_by_owner(actions):
        return None
    return "confirm" if state == "resized" else "start" if state == "stopped" else "reboot"


def failed_to_build(guest: Guest) -> bool:
    """Nova can neither evacuate nor start such a guest. Its owner can delete it."""
    ended = guest["OS-EXT-STS:vm_state"] == "error" and not guest["OS-EXT-STS:task_state"]
    return ended and guest.get("OS-SRV-USG:launched_at", "") is None


def stopped_by_owner(actions: Iterable[str]) -> bool:
    """`actions`: the action log, newest first."""
    return next((each for each in actions if each in _STOPS + _STARTS), "") in _STOPS


def needs_stop(guest: Guest, actions: Sequence[str]) -> bool:
    """Whether a plain evacuation would start the guest against its owner's will."""
    return (guest["OS-EXT-STS:vm_state"] == "error" or "resetState" in actions[:1]) and stopped_by_owner(actions)


def was_moving(guest: Guest, actions: Iterable[str]) -> bool:
    """Whether the guest's ERROR may stem from an interrupted migration or resize."""
    last = next((each for each in actions if each not in ("resetState", "evacuate")), "")
    return guest["OS-EXT-STS:vm_state"] == "error" and last in _MOVES
