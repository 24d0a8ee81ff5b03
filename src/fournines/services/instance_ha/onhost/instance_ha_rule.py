"""The rules of instance HA, which never trade safety for speed. Pure functions.

1. A host is evacuated only after, in this order: it is confirmed off, by its BMC through Pacemaker or by the operator
   (`nines lost`); and it is *barred*, i.e. blocklisted in Ceph and then forced down in Nova. Neither missed polls nor a
   `forced_down` set by someone else is enough.
2. If more than half of the hosts are unresponsive or suspect, none is fenced: a network fault is more likely. A host
   that is already forced down does not count, as it may stay down for days. A network recovers host by host, so the
   last hosts to reconnect get a grace period. After a power cut it lasts minutes, since boot times differ that much.
3. Only a limited number of hosts is recovered at a time. A host is done once the evacuation of each guest was tried.
   Hosts whose fencing failed go last: a BMC that died with its host may stay dead, and must not delay other guests.
4. A returning host is admitted only when none of its guests can still start elsewhere, and it runs no guest of another
   host. If it does, it was never off, whatever its BMC reported, and it is fenced again.
5. A drained host in maintenance (`nines maintain`) is expected to be unresponsive.
"""

from __future__ import annotations

from collections.abc import Collection, Mapping, Sequence
from dataclasses import dataclass
from typing import Literal

MAINTAINED = "nines maintain"
"""Prefix of Nova's `disabled_reason` for a host in maintenance."""
GUESTS_REMAIN = f"{MAINTAINED}: drained, guests remain"
"""The reason once the operator has been told which guests cannot move. They start again with their host."""
POWER_ON_INTERVAL_S = 86400.0


@dataclass(frozen=True)
class Compute:
    """The current state of a compute host. The field names are keys of the state file."""

    name: str
    answers: bool
    """Its agent responded recently."""
    doubtful: bool = False
    """Suspect: it missed the latest polls, but not yet enough to count as unresponsive."""
    admitted: bool = True
    """Its current boot may run guests."""
    fencing: bool = False
    """Fencing is in progress."""
    fenced: bool = False
    """This process confirmed that it is powered off, and it has not responded since."""
    confirmed: bool = False
    """It counts as fenced by the operator's confirmation."""
    in_vain: bool = False
    """The last fencing attempt did not succeed."""
    barred: bool = False
    """Forced down in Nova, which happens after it is blocklisted in Ceph."""
    maintained: bool = False
    """In maintenance, with no guests to recover."""
    waiting: tuple[str, ...] = ()
    """Guests that are waiting for evacuation."""
    tried: tuple[str, ...] = ()
    """Guests whose evacuation failed, and is retried with backoff."""
    moving: tuple[str, ...] = ()
    """Guests that are being evacuated."""
    unclear: tuple[str, ...] = ()
    """Guests that may be running or starting elsewhere. They are not evacuated until that is resolved."""
    strays: tuple[str, ...] = ()
    """Guests that run on this host although Nova has them on another."""


@dataclass(frozen=True)
class Action:
    """What to do about a host, and why: `fence`, `bar` (blocklist and force down), `move` (evacuate), `admit` (which
    undoes `bar`), or `wait`."""

    verb: Literal["fence", "bar", "move", "admit", "wait"]
    host: str
    why: str


def counted(computes: Sequence[Compute]) -> list[Compute]:
    """The hosts that count towards the majority of rule 2."""
    return [each for each in computes if not each.maintained and (each.answers or not each.barred)]


def decide(
    computes: Sequence[Compute], max_hosts: int, *, reconnecting: bool = False, booting: Collection[str] = ()
) -> list[Action]:
    """The next action for each host that is not healthy.

    `max_hosts`: hosts that may be recovered concurrently. `reconnecting`: a majority was recently unresponsive.
    `booting`: hosts that may still be booting after a power cut.

    Invariants:
    - A host is evacuated only when it is unresponsive, fenced and barred.
    - A host is fenced only when it runs another host's guests, or when it is not in maintenance and at most half of the
      counted hosts are, or recently were, unresponsive or suspect.
    - A host is admitted only when it responds, runs no other host's guests, and none of its own can start elsewhere.
    """
    relevant = counted(computes)
    unresponsive = [each.name for each in relevant if not each.answers or each.doubtful]
    too_many = 2 * len(unresponsive) > len(relevant)
    busy = sum(1 for each in computes if not each.maintained and _busy(each))
    actions: list[Action] = []
    for each in sorted(computes, key=lambda each: each.in_vain):
        if each.fencing:
            continue
        if each.answers:
            if (each.admitted and not each.barred) or each.doubtful:
                continue
            if each.strays:
                why = f"running {len(each.strays)} guests that belong to other hosts: it was never powered off"
                actions.append(Action("fence", each.name, why))
            elif each.moving or each.unclear:
                left = len(each.moving) + len(each.unclear)
                actions.append(Action("wait", each.name, f"{left} of its guests may still start elsewhere"))
            else:
                actions.append(Action("admit", each.name, "host is back" if each.barred else "host has booted"))
        elif each.maintained or (each.fenced and each.barred and not each.waiting and not each.tried):
            continue
        elif each.fenced and each.confirmed and not each.barred:
            # Regardless of rule 2: the operator has ruled out a network fault for this host.
            actions.append(Action("bar", each.name, "confirmed off by the operator"))
        elif too_many:
            why = f"{len(unresponsive)} of {len(relevant)} compute hosts are unresponsive: a network fault is likely"
            actions.append(Action("wait", each.name, why))
        elif each.fenced and not each.barred:
            actions.append(Action("bar", each.name, "powered off"))
        elif each.fenced:
            left = len(each.waiting) + len(each.tried)
            actions.append(Action("move", each.name, f"{left} guests to evacuate"))
        elif reconnecting:
            actions.append(
                Action("wait", each.name, "most hosts were just unresponsive: the network may be recovering")
            )
        elif each.name in booting and not each.barred:
            actions.append(Action("wait", each.name, "most hosts have just booted: it may still be booting"))
        elif busy >= max_hosts:
            actions.append(Action("wait", each.name, f"queued behind {busy} other hosts"))
        else:
            busy += 1
            actions.append(Action("fence", each.name, "compute agent is unresponsive"))
    return actions


def to_power_on(computes: Sequence[Compute], since_last: Mapping[str, float]) -> list[str]:
    """The fenced hosts that may boot again. `since_last`: host -> seconds since this function last returned it.

    Never one that an operator has taken over, that is still being evacuated, or that failed again within a day.
    """
    return [
        each.name
        for each in computes
        if each.fenced and each.barred and not (each.answers or each.confirmed or each.maintained)
        if not (each.waiting or each.moving or each.unclear)
        if since_last.get(each.name, POWER_ON_INTERVAL_S) >= POWER_ON_INTERVAL_S
    ]


def _busy(host: Compute) -> bool:
    """Whether the host counts against `max_hosts`. Guests that are in backoff or unclear do not make it count."""
    return host.fencing or (host.fenced and (not host.barred or bool(host.waiting or host.moving)))
