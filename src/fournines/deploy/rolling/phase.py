"""An operation is a sequence of phases over hosts. It declares what to do on one host; the runner decides when."""

from __future__ import annotations

from collections.abc import Callable, Collection, Sequence
from dataclasses import dataclass
from typing import Final, Protocol

from fournines.deploy.driver import StageDriver
from fournines.model.steps import Disruption, HostPart

CLOUD: Final = "cloud"
"""The guard's scope that covers all of `nines status`, and the probes."""


class SkipHost(Exception):  # noqa: N818 - not an error
    """Leaves a host out, while the operation goes on. The arguments are the reasons."""


@dataclass(frozen=True, slots=True)
class Restart:
    """Units of one member that a phase stops or restarts."""

    driver: StageDriver
    part: HostPart
    units: Collection[str]
    """Empty for a reload, which needs neither a handover nor an ok-to-stop check."""
    strict: bool = True
    """Any failed ok-to-stop check stops the phase, not only one with `must`."""

    @property
    def disruptions(self) -> list[Disruption]:
        return self.part.disrupted_by(self.units)


class Drain(Protocol):
    """Takes whole hosts out of service. Both methods are idempotent."""

    def drain(self, host: str, batch: Sequence[str]) -> bool:
        """Returns whether the host is drained, which replaces its members' handovers. May raise SkipHost."""
        ...

    def undrain(self, host: str) -> None: ...


@dataclass(frozen=True, slots=True, kw_only=True)
class Phase:
    """The callbacks take a host, run in parallel within a batch, and are idempotent."""

    name: str
    """Unique in its operation."""
    hosts: Sequence[str]
    """In rolling order."""
    work: Callable[[str], object]
    """The part that interrupts `restarts`. Their members must become healthy after it."""
    restarts: Callable[[str], Sequence[Restart]] = lambda host: ()
    prepare: Callable[[str], object] | None = None
    """Harmless work before anything is recorded or drained. May raise SkipHost."""
    drain: Drain | None = None
    install: Callable[[str], object] | None = None
    """Long work on the drained host that interrupts nothing."""
    finish: Callable[[str], object] | None = None
    """Runs once the host is back in service."""
    batchable: Collection[str] = ()
    """Hosts that may go together, once one of them has gone alone as a canary."""
    batch_size: int = 1
    choose: Callable[[Sequence[str], int], Sequence[str]] = lambda candidates, size: candidates[:size]
    """Picks a batch, which must include the first candidate."""
    peers: Callable[[str], Collection[str]] | None = None
    """The hosts whose members must be healthy before this one's restart. None: all."""
    outage: Collection[str] = ()
    """Hosts whose turn is known to fail requests."""
    repair: bool = False
    """The members are unhealthy: they do not wait for each other, and hand nothing over."""
    scope: str | None = CLOUD
    """What the guard compares after each batch: `CLOUD`, or a service. None: nothing."""
    recorded: bool = True
    """A resumed run skips the completed hosts. Needless where `hosts` follows from the hosts' own state."""

    def next_batch(self, waiting: Sequence[str], done: Collection[str]) -> Sequence[str]:
        """Invariant: a batch of several has only batchable hosts, at most `batch_size`, and follows a canary."""
        if self.batch_size < 2 or waiting[0] not in self.batchable or not any(it in self.batchable for it in done):
            return waiting[:1]
        return self.choose([host for host in waiting if host in self.batchable], self.batch_size)
