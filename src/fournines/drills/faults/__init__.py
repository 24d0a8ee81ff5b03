"""Faults. Each module defines one and is discovered automatically.

A module may only give another fault its own name, default target and budget class. The first line of a fault's module
docstring is its description for operators.

`heal` must be idempotent, and safe when nothing was injected: a drill heals before it starts, after the fault, and on
every exit path.
"""

from __future__ import annotations

import difflib
import sys
import time
from abc import ABC, abstractmethod
from collections.abc import Callable, Mapping, Sequence
from contextlib import suppress
from dataclasses import dataclass
from functools import cache
from typing import ClassVar, Literal

from fournines.drills.faults._timer import HEALED_AFTER_S as HEALED_AFTER_S
from fournines.drills.faults._timer import undo_all as undo_all
from fournines.errors import DrillError, HostError
from fournines.events import Observer
from fournines.hosts import FENCE_SETTLE_S, Fleet, Host, Mains, Power, run
from fournines.model.cloud import Cloud
from fournines.model.columns import Letter
from fournines.parallel import parallel
from fournines.polling import attempts
from fournines.registry import instances
from fournines.state import Vault

AND = "+"
"""Separates two simultaneous faults, and their targets."""
BOOT_S = 600.0
"""A server's memory test alone can take minutes."""


@dataclass(frozen=True, slots=True)
class Means:
    """The resources that a fault may use besides its target hosts."""

    cloud: Cloud
    fleet: Fleet
    vault: Vault
    aim: Callable[[str], Sequence[str]]
    """Resolves a target to its current hosts. Raises DrillError."""


Cut = Literal["apart", "together"] | None
"""`apart`: each target is isolated alone. `together`: the targets still reach each other."""


class Fault(ABC):
    """One kind of fault. An instance holds only its targeting; whether it is injected is state on the hosts."""

    name: ClassVar[str]
    letter: Letter
    """Class in the budget table."""
    silences: ClassVar[bool] = False
    """The target goes silent at once, so everything on it must fail over."""
    severs: ClassVar[bool] = False
    """The target stays up and may still get requests, but some of its functions stop."""
    cuts: ClassVar[Cut] = None
    """How the fault partitions live targets from the other hosts."""
    bounded: ClassVar[bool] = True
    """The configured timers bound the outage."""
    stops: str = ""
    """The service of which one daemon (not one of its `helpers`) stops on the target, while the rest keeps running."""
    hangs: ClassVar[bool] = False
    """That daemon does not exit: it keeps its connections open but stops responding."""
    service: str = ""
    """The service on whose member the fault acts, where `stops` may not name it."""
    ends_guests: ClassVar[bool] = False
    """The target's guest processes die, but none of its daemons."""
    blocks: ClassVar[bool] = False
    """No failover is possible: the affected service must stay stopped until the heal."""
    loses_data: ClassVar[bool] = False
    """Database writes from its injection on may be lost, and `recover` must follow. Campaigns omit it."""
    on_request: ClassVar[bool] = False
    """Campaigns omit it unless it is named."""
    unfenced: ClassVar[bool] = False
    """The target cannot be fenced."""
    fences_nothing: ClassVar[bool] = False
    """It restarts all of Pacemaker, which must not fence any host afterwards."""
    target: ClassVar[str] = ""
    """The default target, in the syntax of `fournines.drills.targets`."""

    @property
    def injures(self) -> bool:
        return self.silences or self.severs or self.ends_guests or self.loses_data or bool(self.stops)

    @property
    def kind(self) -> str:
        """The key by which drills are grouped: the name, plus the daemon for a daemon fault."""
        return self.name

    def parts(self, names: Sequence[str]) -> Sequence[tuple[Fault, Sequence[str]]]:
        """The component faults, each with its share of the hosts."""
        return ((self, names),)

    def aimed(self, target: str) -> Fault:
        """The fault specialised for that target. Raises DrillError when it does not apply to the target."""
        return self

    def clashes(self, other: Fault) -> bool:
        """Whether both faults affect the same thing, and so cannot be combined on one host."""
        return self.name == other.name

    def choices(self, cloud: Cloud) -> Sequence[Sequence[str]]:
        """The targets that a campaign may choose, grouped by fault class. Empty: the campaign derives them."""
        return ()

    def equipped(self, means: Means, names: Sequence[str]) -> Fault:
        """The fault, bound to the resources that it needs to inject on these hosts. `heal` must also work unbound.

        Has no side effects. Raises DrillError when a resource is missing.
        """
        return self

    def possible(self, targets: Sequence[Host]) -> None:
        """Raise DrillError, with the reason, if the fault cannot be injected on these hosts. Has no side effects."""
        return

    @abstractmethod
    def inject(self, targets: Sequence[Host]) -> None:
        """Inject the fault, and return once it is in effect. Raises HostError."""

    @abstractmethod
    def heal(self, targets: Sequence[Host]) -> None:
        """Undo the fault, and return once it is undone. Idempotent. Raises HostError."""

    def recover(self, observer: Observer) -> None:
        """What precedes the heal, such as an operator's restore, unless the drill is interrupted. Raises NinesError."""
        return


def switched_on(host: Host) -> bool:
    """Power the host on if it is off, and return whether it was already on. Raises HostError.

    A fenced host boots without the injected fault. Mains power that a killed drill left cut is restored first.
    """
    if isinstance(host, Power) and host.power() == "off":
        if isinstance(host, Mains):
            host.restore_mains()
        host.power_on()
        return False
    return True


def booted(host: Host) -> None:
    """Wait at most `BOOT_S` until a powered-on host accepts commands.

    Fencing reboots a real host, and a server reports On long before it responds.
    """
    # After a timeout, the caller's next command reports the error.
    for _ in attempts(BOOT_S, FENCE_SETTLE_S):
        with suppress(HostError):
            if isinstance(host, Power) and host.power() == "on":
                run(host, ["true"], timeout=10)
            return


def undo_on(hosts: Sequence[Host], command: Sequence[str], timeout: float = 60) -> None:
    """Run an undo command on these hosts. A host that is fenced before or during the command is powered on instead.

    Raises HostError, after all other hosts are healed.
    """
    parallel(lambda host: undo(host, lambda: run(host, command, timeout=timeout)), hosts)


def undo(host: Host, how: Callable[[], object]) -> None:
    """`undo_on` for one host, where `how` runs the command."""
    for last in (False, True):
        if not switched_on(host):
            return
        try:
            how()
            return
        except HostError:
            if last or not isinstance(host, Power):
                raise
            # If a fence interrupted the command, the host is off after this delay.
            time.sleep(FENCE_SETTLE_S)


@cache
def catalogue() -> Mapping[str, Fault]:
    """All faults by name, sorted. Raises TypeError when two modules define the same name."""
    return instances(sys.modules[__name__], Fault)


def recorded(name: str, target: str) -> Fault | None:
    """The fault that an evidence folder names, aimed at its target. None if this version does not know it."""
    try:
        return named(name).aimed(target)
    except DrillError:
        return None


def recorded_letter(written: str, known: Fault | None) -> str:
    """The class of a recorded drill.

    Evidence from before class N existed has `-` for those faults, which would count their outages as noise.
    """
    return known.letter if known and written in ("", "-") else written


def named(name: str) -> Fault:
    """The fault with that name; `A+B` gives a pair. Raises DrillError, listing the known faults."""
    one, also, other = name.partition(AND)
    if also:
        from fournines.drills.faults._pair import both

        return both(named(one), named(other))
    faults = catalogue()
    if name in faults:
        return faults[name]
    near = difflib.get_close_matches(name, faults, n=1)
    raise DrillError(
        f"no such fault: {name}; choose from {', '.join(sorted(faults))}",
        f"did you mean {near[0]}?" if near else "",
        code="FAULT-UNKNOWN",
    )
