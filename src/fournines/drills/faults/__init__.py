"""An injury. One file a fault, found by module name: there is no list to edit. A file may be no more than another
fault with a target of its own and what that may cost: then a drill has a name for it.

`heal` is always safe to repeat, also where nothing was ever injected: a drill heals before it begins, when it is
done, and on every way out.
"""

from __future__ import annotations

import difflib
import sys
import time
from abc import ABC, abstractmethod
from collections.abc import Callable, Mapping, Sequence
from dataclasses import dataclass
from functools import cache
from typing import ClassVar, Literal

from fournines.drills.faults._timer import HEALED_AFTER_S as HEALED_AFTER_S
from fournines.drills.faults._timer import undo_all as undo_all
from fournines.errors import DrillError, HostError
from fournines.hosts import FENCED_S, Fleet, Host, Mains, Power, run
from fournines.model.cloud import Cloud
from fournines.model.columns import Letter
from fournines.parallel import parallel
from fournines.registry import instances
from fournines.state import Vault

AND = "+"
"""Between two faults that strike together, and between their targets."""
BOOT_S = 600.0
"""A server tests its memory for minutes before it boots."""


@dataclass(frozen=True, slots=True)
class Means:
    """What a fault may take to strike, besides its targets."""

    cloud: Cloud
    fleet: Fleet
    vault: Vault
    aim: Callable[[str], Sequence[str]]
    """Hosts that a target means now. Raises DrillError."""


Cut = Literal["apart", "together"] | None
"""Each target by itself, or targets from all but each other."""


class Fault(ABC):
    """One kind of injury. Instances hold no more than what they are aimed at: what is injured is seen on the hosts."""

    name: ClassVar[str]
    letter: Letter
    """Class in the budget table."""
    silences: ClassVar[bool] = False
    """The target says nothing more from the instant of the fault: all that it carried must fail over."""
    severs: ClassVar[bool] = False
    """The target lives and may still be asked, but not all that it carried goes on there."""
    cuts: ClassVar[Cut] = None
    """How it separates targets that live from all others."""
    bounded: ClassVar[bool] = True
    """What it costs follows from timers."""
    stops: str = ""
    """The service of which it ends a daemon on the target, not one of its `helpers`, and nothing else there."""
    hangs: ClassVar[bool] = False
    """That daemon does not end: it keeps its connections and says nothing more."""
    service: str = ""
    """The service on a member of which it acts, where `stops` may not say so."""
    ends_guests: ClassVar[bool] = False
    """The processes of the target's guests end, and none of its daemons."""
    blocks: ClassVar[bool] = False
    """Nothing fails over: what it takes must not be served until it is healed."""
    unfenced: ClassVar[bool] = False
    """Nobody can make sure that the target is off."""
    target: ClassVar[str] = ""
    """Where it strikes unless told otherwise, as `fournines.drills.targets.resolve` reads it."""

    @property
    def injures(self) -> bool:
        return self.silences or self.severs or self.ends_guests or bool(self.stops)

    @property
    def kind(self) -> str:
        """What drills are counted together: its name, and of a daemon's fault which one it strikes."""
        return self.name

    def parts(self, names: Sequence[str]) -> Sequence[tuple[Fault, Sequence[str]]]:
        """The faults that it is made of, and which of its hosts each of them strikes."""
        return ((self, names),)

    def aimed(self, target: str) -> Fault:
        """The fault as it strikes that target. Raises DrillError where it strikes no such thing."""
        return self

    def clashes(self, other: Fault) -> bool:
        """Whether one host cannot suffer both: they strike the same."""
        return self.name == other.name

    def choices(self, cloud: Cloud) -> Sequence[Sequence[str]]:
        """What a campaign may aim it at: the targets of each class. None: where it strikes follows from the rest."""
        return ()

    def equipped(self, means: Means, names: Sequence[str]) -> Fault:
        """Itself with what it takes to strike the hosts of these names, and to heal takes not. Changes nothing. Raises
        DrillError where that does not exist."""
        return self

    def possible(self, targets: Sequence[Host]) -> None:
        """Raises DrillError, saying why, when these hosts cannot suffer it. Changes nothing."""
        return

    @abstractmethod
    def inject(self, targets: Sequence[Host]) -> None:
        """Injure the targets; returns when it is so. Raises HostError."""

    @abstractmethod
    def heal(self, targets: Sequence[Host]) -> None:
        """Undo it on the targets; returns when it is so. Idempotent. Raises HostError."""


def switched_on(host: Host) -> bool:
    """Whether it was on. One that was fenced on the way is switched on now, and comes back without what was done to
    it; so is one whose mains a killed drill has left cut. Raises HostError."""
    if isinstance(host, Power) and host.power() == "off":
        if isinstance(host, Mains):
            host.restore_mains()
        host.power_on()
        return False
    return True


def booted(host: Host) -> None:
    """Wait until a host that is on takes commands, `BOOT_S` at most. Fences of real hosts reset them, and a server is
    on long before it answers."""
    end = time.monotonic() + BOOT_S
    while isinstance(host, Power):
        try:
            if host.power() == "on":
                run(host, ["true"], timeout=10)
            return
        except HostError:
            # Who needs its answer asks for it, and says why there is none.
            if time.monotonic() >= end:
                return
            time.sleep(FENCED_S)


def undo_on(hosts: Sequence[Host], command: Sequence[str], timeout: float = 60) -> None:
    """Run what undoes a fault on these hosts; one that was fenced before, or is meanwhile, is switched on instead.
    Raises HostError, when all others are healed."""
    parallel(lambda host: undo(host, lambda: run(host, command, timeout=timeout)), hosts)


def undo(host: Host, how: Callable[[], object]) -> None:
    """The same of one host: `how` runs it there."""
    for last in (False, True):
        if not switched_on(host):
            return
        try:
            how()
            return
        except HostError:
            if last or not isinstance(host, Power):
                raise
            # What a fence has struck is off by then.
            time.sleep(FENCED_S)


@cache
def catalogue() -> Mapping[str, Fault]:
    """Every fault of this folder by name, sorted. Raises TypeError when two modules claim one name."""
    return instances(sys.modules[__name__], Fault)


def recorded(name: str, target: str) -> Fault | None:
    """The fault that evidence calls so, as it struck that target; None: this version of nines has no such thing."""
    try:
        return named(name).aimed(target)
    except DrillError:
        return None


def recorded_letter(written: str, known: Fault | None) -> str:
    """Class of a drill of which evidence says that. Before there was N its faults were written down as `-`, by which
    their outages would pass for noise."""
    return known.letter if known and written in ("", "-") else written


def named(name: str) -> Fault:
    """The fault of that name, or of two names the two together. Raises DrillError naming those that there are."""
    one, also, other = name.partition(AND)
    if also:
        from fournines.drills.faults._pair import both

        return both(named(one), named(other))
    faults = catalogue()
    if name in faults:
        return faults[name]
    near = difflib.get_close_matches(name, faults, n=1)
    raise DrillError(
        f"no such fault: {name}; there are {', '.join(sorted(faults))}", f"did you mean {near[0]}?" if near else ""
    )
