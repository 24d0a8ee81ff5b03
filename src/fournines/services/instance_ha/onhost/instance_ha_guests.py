"""Whether a guest whose host is gone may still run, or start, elsewhere. Pure; joined before `instance_ha.py`.

Facts of Nova 31 that it stands on. Nova has an evacuated guest on its old host until it runs, and a moment longer: it
saves `task_state` first, `host` after, and that the evacuation is done last. So its records are asked for before the
guests. A record is `accepted` until the new host takes it up, then `pre-migrating`. Each step up to `rebuild_spawning`
expects the one before it in `task_state`: of two evacuations that overlap, one fails there. After it nothing holds up
the second, and two would write to one disk. When a `nova-compute` ends, nobody goes on with what it did.
"""

from collections.abc import Iterable, Sequence
from dataclasses import dataclass, field
from datetime import UTC, datetime
from typing import Any, Literal

UNTAKEN_S = 60.0
"""After which no new host takes up an evacuation; if one does later, Nova lets it fail."""
STALE_S = 180.0
"""After which one without news has ended, unless its disk hangs: Nova waits 120 s for a port (`nova_compute.py`)."""
SKEW_S = 2.0
"""By which clocks may differ; a nova-compute that ended begins no sooner again."""
Stand = Literal["free", "moving", "unclear", "left"]
"""Nobody starts it elsewhere; it is being moved; that is not known; an interrupted move left a process elsewhere."""


@dataclass(frozen=True)
class Others:
    """What is known of compute hosts."""

    running: dict[str, list[str]] = field(default_factory=dict[str, list[str]])
    """Host -> ids of the guests with a process there, by its last word."""
    began: dict[str, float] = field(default_factory=dict[str, float])
    """Host that answers -> when its nova-compute began, in seconds since the epoch; 0: not known."""
    off: frozenset[str] = frozenset()
    """Those whose power was confirmed to be off."""


def moment(text: str) -> float:
    """Seconds since the epoch, of one of Nova's two kinds of time; both are UTC."""
    return datetime.fromisoformat(text.removesuffix("Z")).replace(tzinfo=UTC).timestamp()


def stand(
    guest: dict[str, Any], own: Sequence[dict[str, Any]], sent: Iterable[str], others: Others, quiet: float
) -> tuple[Stand, str]:
    """How it stands, and why nobody moves it where that is not plain.

    `own`: records of its evacuations from its host that have not ended, asked for before the guest.
    `sent`: hosts that it was being live-migrated to.
    `quiet`: seconds for which neither it nor they have changed.
    """
    name, task = guest["id"], guest["OS-EXT-STS:task_state"] or ""
    pending = [each for each in own if not _interrupted(each, others)]
    towards = {each["dest_compute"] for each in pending if each["dest_compute"]}
    home = guest["OS-EXT-SRV-ATTR:host"]
    elsewhere = {host for host, running in others.running.items() if host != home and name in running}
    if silent := (towards | elsewhere | set(sent)) - others.began.keys() - others.off:
        return "unclear", f"it may run on {min(silent)}, which is silent"
    # Without a task, one that no host took up can get no further.
    if towards or (task.startswith("rebuild") and (pending or not own)):
        if quiet < (STALE_S if towards else UNTAKEN_S):
            return "moving", ""
        if task == "rebuild_spawning" and own and not elsewhere:
            if towards:
                remedy = "if that hangs, restart nova-compute there"
                return "unclear", f"{min(towards)} still starts it, after {quiet:.0f} s; {remedy}"
            if len(pending) == len(own):
                remedy = f"if none does, openstack server set --state error {name}"
                return "unclear", f"a host that Nova does not name may start it, after {quiet:.0f} s; {remedy}"
    if elsewhere:
        return "left", f"an interrupted move left it running on {min(elsewhere)}, where it is ended first"
    return "free", ""


def _interrupted(record: dict[str, Any], others: Others) -> bool:
    """Whoever worked on it is gone."""
    host, touched = record["dest_compute"], moment(record["updated_at"] or record["created_at"])
    return host in others.off or others.began.get(host, 0) > touched + SKEW_S
