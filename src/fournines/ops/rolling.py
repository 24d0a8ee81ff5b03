"""Sets up the rolling runner (`deploy/rolling/`) for an operation on a cloud."""

from __future__ import annotations

import contextlib
from collections.abc import Collection, Generator
from dataclasses import dataclass, replace
from typing import Protocol

from fournines.deploy.rolling.checkpoint import Checkpoint
from fournines.deploy.rolling.guard import Guard
from fournines.deploy.rolling.runner import Runner
from fournines.deploy.shared_state import state_hosts
from fournines.ops.guard import Probes, probing
from fournines.ops.maintain.site import Site
from fournines.ops.problems import Problems
from fournines.state import State


class Converge(Protocol):
    """Applies the cloud file as a part of the runner's operation, and verifies the APIs."""

    def __call__(self, *, runner: Runner) -> object: ...


@dataclass(frozen=True, slots=True)
class Tolerance:
    """What does not stop an operation."""

    errors: int = 0
    """Failed probe requests for each host or batch."""
    accepted: Collection[str] = ()
    """New problems; see `new_problems`."""


def runner_for(site: Site, operation: str) -> Runner:
    """A runner with the cloud's checkpoint, and no guard yet."""
    hosts = [name for name in state_hosts(site.cloud) if name not in site.cloud.away]
    return Runner(operation, site.observer, Checkpoint(site.fleet, hosts))


@contextlib.contextmanager
def guarded(
    runner: Runner, site: Site, state: State, tolerance: Tolerance, notes: Collection[str] = ()
) -> Generator[tuple[Runner, Probes]]:
    """The runner, guarded by the status and by probes. The operation is finished if the block raises nothing.

    `notes`: codes of status lines that count as problems here. Raises DrillError if the probes cannot start.
    """
    with probing(site.cloud, state) as probes:
        guard = Guard(Problems(site, notes), tolerance.accepted, probes.failing, probes.new_errors, tolerance.errors)
        yield replace(runner, guard=guard), probes
    runner.finish()
