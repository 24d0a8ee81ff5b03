"""Discrete-event simulation of a repairable system, as an independent check of the exact solution.

It shares no computation with the BDD: it only draws exponential times and advances a clock. Components fail and are
repaired independently, each with its own repair crew, also while the system is down.
"""

from __future__ import annotations

import heapq
import math
from collections.abc import Callable, Iterator, Sequence
from collections.abc import Set as AbstractSet
from dataclasses import dataclass

import numpy as np
from live_tree import LiveTree
from numpy.random import Generator
from numpy.typing import NDArray

from fournines.design.faulttree.tree import FaultTree

BATCHES = 30
T_95 = 2.0452
"""The 97.5 % quantile of Student's t with BATCHES - 1 degrees of freedom."""
BLOCK = 1 << 14


@dataclass(frozen=True, slots=True)
class Component:
    """A repairable component. MTTF and MTTR may be in any one unit. Raises ValueError unless both are positive."""

    name: str
    mttf: float
    mttr: float

    def __post_init__(self) -> None:
        if not (0 < self.mttf < math.inf and 0 < self.mttr < math.inf):
            raise ValueError(f"{self.name}: MTTF {self.mttf}, MTTR {self.mttr}")


@dataclass(frozen=True, slots=True)
class Renewal:
    """The result of a simulation, in the components' time unit."""

    unavailability: float
    interval_95: tuple[float, float]
    """The batch-means confidence interval of `unavailability`. Needs several outages in each of the BATCHES batches."""
    outages: int
    """The number of outages that began."""
    frequency: float
    """Outages per unit of time."""
    mean_outage: float
    """NaN if no outage began, like `mean_up`."""
    mean_up: float
    """The mean time from the end of one outage to the next: the system's MTTF."""


StructureFunction = Callable[[AbstractSet[str]], bool]
"""Names of the failed components -> whether the system is down. The set is mutated later, so do not retain it."""


def simulate(
    parts: Sequence[Component], structure: StructureFunction | FaultTree, duration: float, *, seed: int = 0
) -> Renewal:
    """Simulate for `duration`. Starts in the steady state (exponential times are memoryless), so needs no warm-up.

    A basic event without a component is constant: true if its probability is 1, false if 0. Raises ValueError for any
    other such event, for duplicate component names, and for a duration that is not positive.
    """
    names = [part.name for part in parts]
    if len(set(names)) != len(names) or not 0 < duration < math.inf:
        raise ValueError(f"invalid duration {duration} or duplicate component in {', '.join(names)}")
    rng = np.random.default_rng(seed)
    unit = _exponentials(rng)
    failed = {part.name for part in parts if rng.random() < part.mttr / (part.mttf + part.mttr)}
    flip, down = _evaluator(structure, failed, set(names))
    clock = [
        (next(unit) * (part.mttr if part.name in failed else part.mttf), index) for index, part in enumerate(parts)
    ]
    heapq.heapify(clock)
    batches = np.zeros(BATCHES)
    began, outages = 0.0, 0
    while clock and clock[0][0] < duration:
        now, index = clock[0]
        part = parts[index]
        if part.name in failed:
            failed.remove(part.name)
            mean = part.mttf
        else:
            failed.add(part.name)
            mean = part.mttr
        heapq.heapreplace(clock, (now + next(unit) * mean, index))
        was, down = down, flip(part.name)
        if down and not was:
            began, outages = now, outages + 1
        elif was and not down:
            _record_outage(batches, began, now, duration)
    if down:
        _record_outage(batches, began, duration, duration)
    return _summary(batches, outages, duration)


def _evaluator(
    structure: StructureFunction | FaultTree, failed: AbstractSet[str], names: set[str]
) -> tuple[Callable[[str], bool], bool]:
    """A callback to run after each change to `failed`, which returns whether the system is down; the initial state."""
    if not isinstance(structure, FaultTree):
        fails = structure

        def evaluate(_: str) -> bool:
            return fails(failed)

        return evaluate, fails(failed)
    fixed = {name: probability for name, probability in structure.events.items() if name not in names}
    unknown = [name for name, probability in fixed.items() if probability not in (0, 1)]
    if unknown:
        raise ValueError(f"basic events without a component: {', '.join(unknown)}")
    events = set(structure.events)
    live = LiveTree(structure, [*(failed & events), *(name for name, probability in fixed.items() if probability)])

    def update(name: str) -> bool:
        return live.flip(name) if name in events else live.failed

    return update, live.failed


def _exponentials(rng: Generator) -> Iterator[float]:
    while True:
        yield from rng.standard_exponential(BLOCK).tolist()


def _record_outage(batches: NDArray[np.float64], begin: float, end: float, duration: float) -> None:
    """Add an outage's duration to the batches that it overlaps."""
    width = duration / BATCHES
    first, last = (min(int(moment / width), BATCHES - 1) for moment in (begin, end))
    for index in range(first, last + 1):
        until = end if index == last else (index + 1) * width
        batches[index] += until - max(begin, index * width)


def _summary(batches: NDArray[np.float64], outages: int, duration: float) -> Renewal:
    down = float(batches.sum())
    shares = batches * (BATCHES / duration)
    mean = down / duration
    half = T_95 * float(shares.std(ddof=1)) / math.sqrt(BATCHES)
    return Renewal(
        unavailability=mean,
        interval_95=(max(0.0, mean - half), min(1.0, mean + half)),
        outages=outages,
        frequency=outages / duration,
        mean_outage=down / outages if outages else math.nan,
        mean_up=(duration - down) / outages if outages else math.nan,
    )
