"""The rule of instance HA, which never trades safety for speed. Pure; the first part of `instance_ha.py` on the hosts.

1. Guests leave a host only when its power is off, confirmed by its BMC through Pacemaker or by the operator
   (`nines lost`), Ceph refuses its address, and Nova holds it for down; in this order. Silence alone moves nobody, nor
   does somebody else's `forced_down`.
2. More than half of the hosts silent, or about to be: nobody is fenced, for then it is more likely the network that is
   gone. One that Nova holds for down was lost before, and does not count: it may stay away for days. A network comes
   back host by host: who is the last is not fenced for that.
3. No more than so many hosts at a time. One is through when a move of each of its guests was tried. Those that could
   not be fenced come last: a BMC that died with its host may stay dead, and others' guests are not to wait for it.
4. A host that is back starts guests only when none of its own can still start elsewhere, and when it runs none that is
   another host's. One that does was never off, whatever its BMC said: it is fenced again.
5. A host in maintenance (`nines maintain`) is silent for a reason, once its guests have left.
"""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import dataclass
from typing import Literal

MAINTAINED = "nines maintain"
"""How Nova's reason begins for which a host in maintenance is disabled."""


@dataclass(frozen=True)
class Compute:
    """One compute host as it is seen now."""

    name: str
    answers: bool
    """Its agent answered not long ago."""
    doubtful: bool = False
    """It answers, but not just now: it may be about to fall silent."""
    admitted: bool = True
    """Its present boot may run guests."""
    fencing: bool = False
    """It is being fenced."""
    fenced: bool = False
    """Its power was confirmed to be off, by this program, and nothing was heard of it since."""
    confirmed: bool = False
    """It counts as fenced by the operator's confirmation."""
    in_vain: bool = False
    """It could not be fenced when that was last tried."""
    barred: bool = False
    """Nova holds it for down, which is done last of all that refuses it."""
    maintained: bool = False
    """In maintenance, and nobody misses it."""
    waiting: tuple[str, ...] = ()
    """Ids of its guests that are to be moved."""
    tried: tuple[str, ...] = ()
    """Of those that were, in vain; that is tried again now and then."""
    moving: tuple[str, ...] = ()
    """Of those that are being moved."""
    unclear: tuple[str, ...] = ()
    """Of those that may run elsewhere, or be started there: nobody moves them before that is known."""
    strays: tuple[str, ...] = ()
    """Of guests that run there, though Nova has them elsewhere."""


@dataclass(frozen=True)
class Action:
    """`fence`, `bar` (have Ceph and Nova refuse it), `move` its guests, `admit` it (and refuse it no more), or `wait`,
    and why."""

    verb: Literal["fence", "bar", "move", "admit", "wait"]
    host: str
    why: str


def counted(computes: Sequence[Compute]) -> list[Compute]:
    """Those whose silence tells of the network. Pure."""
    return [each for each in computes if not each.maintained and (each.answers or not each.barred)]


def decide(computes: Sequence[Compute], most: int, *, returns: bool = False) -> list[Action]:
    """What to do now, for each host that is not simply well. Pure.

    `most`: hosts that may be in the middle of it at a time. `returns`: most hosts were silent a moment ago.

    Invariants: a host is moved from only when it is silent, fenced and barred; fenced only when it is not in
    maintenance and no more than half of those that count are silent or about to be, or were a moment ago, or when it
    runs another host's guests; admitted only when it answers, runs no other host's guests, and none of its own can
    start elsewhere.
    """
    those = counted(computes)
    silent = [each.name for each in those if not each.answers or each.doubtful]
    too_many = 2 * len(silent) > len(those)
    busy = sum(1 for each in computes if not each.maintained and _busy(each))
    actions: list[Action] = []
    for each in sorted(computes, key=lambda each: each.in_vain):
        if each.fencing:
            continue
        if each.answers:
            if (each.admitted and not each.barred) or each.doubtful:
                continue
            if each.strays:
                why = f"it runs {len(each.strays)} guests that are elsewhere: it was never off"
                actions.append(Action("fence", each.name, why))
            elif each.moving or each.unclear:
                left = len(each.moving) + len(each.unclear)
                actions.append(Action("wait", each.name, f"{left} of its guests may still start elsewhere"))
            else:
                actions.append(Action("admit", each.name, "it is back" if each.barred else "it has started"))
        elif each.maintained or (each.fenced and each.barred and not each.waiting and not each.tried):
            continue
        elif each.fenced and each.confirmed and not each.barred:
            # However many are silent: the operator has ruled out the network for this one.
            actions.append(Action("bar", each.name, "the operator confirmed that its power is off"))
        elif too_many:
            why = f"{len(silent)} of {len(those)} hosts are silent: more likely the network is at fault"
            actions.append(Action("wait", each.name, why))
        elif each.fenced and not each.barred:
            actions.append(Action("bar", each.name, "its power is off"))
        elif each.fenced:
            left = len(each.waiting) + len(each.tried)
            actions.append(Action("move", each.name, f"{left} guests to be moved"))
        elif returns:
            actions.append(Action("wait", each.name, "most hosts were silent until now: the network may be returning"))
        elif busy >= most:
            actions.append(Action("wait", each.name, f"{busy} other hosts come first"))
        else:
            busy += 1
            actions.append(Action("fence", each.name, "it is silent"))
    return actions


def _busy(host: Compute) -> bool:
    """In the middle of it. Guests that only time can help hold up nobody else."""
    return host.fencing or (host.fenced and (not host.barred or bool(host.waiting or host.moving)))
