"""Chooses the drills of a campaign. Pure: drill N depends only on the seed, the kinds and the timers.

Kinds run in shuffled rounds, each kind once a round, so they are about equally frequent wherever a campaign ends. With
`by_class`, classes run in such rounds and each class has its own rounds of kinds; otherwise a class with 3 of 50 kinds
would need 330 drills to reach 20. Target, probe rate, delay and hold time are drawn for each drill.

Only `Random.random()` and string seeds are used: nothing else gives the same numbers in every Python version.
"""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from dataclasses import dataclass
from itertools import count
from random import Random
from typing import TypeVar

from fournines.drills.campaign.double import Aimed, combine_faults
from fournines.drills.campaign.kinds import Kind
from fournines.drills.faults import HEALED_AFTER_S
from fournines.drills.windows import Windows
from fournines.model.timers import Timers

SPEEDS = (0.25, 0.5, 0.75)
"""Factors for the probes' request rates. All are below 1, which two cores barely sustain with six hosts: an overloaded
lab responds late even without a fault. A lab that is too slow even for these lowers its rates further."""

DOUBLE_SHARE = 1 / 3
"""With `double`, the share of drills that draw a second fault."""

T = TypeVar("T")


@dataclass(frozen=True, slots=True)
class Planned:
    """The parameters of one drill."""

    number: int
    """From 1."""
    fault: str
    """One fault or two simultaneous ones, in the syntax of `faults.named`."""
    target: str
    """In the syntax of `targets.resolve`, or `none`."""
    speed: float
    """An upper limit: see `fournines.drills.pace`."""
    delay_s: float
    """Extra baseline before the fault, which randomizes its phase relative to the cloud's timers."""
    hold_s: float
    """How long the fault stays after its outage has ended."""

    @property
    def windows(self) -> Windows:
        """The default windows, adjusted for this delay and hold time."""
        default = Windows()
        return Windows(
            baseline=default.baseline + self.delay_s,
            steady=self.hold_s,
            blocked=self.hold_s,
            served=default.served + self.hold_s - default.steady,
        )


@dataclass(frozen=True, slots=True)
class Choice:
    """An endless sequence of drills."""

    seed: int
    kinds: Sequence[Kind]
    """At least one."""
    timers: Timers
    double: bool = False
    """Whether some drills have two simultaneous faults."""
    by_class: bool = False
    """Whether each class is drilled equally often, rather than each kind."""

    def planned(self, number: int) -> Planned:
        """The drill with this number, from 1."""
        kind = self._kind(number - 1)
        rng = Random(f"{self.seed} drill {number}")  # noqa: S311 - must be reproducible
        fault, target = self._doubled((kind.fault, _target(kind, rng)), number)
        return Planned(
            number=number,
            fault=fault,
            target=target,
            speed=_one_of(SPEEDS, rng),
            delay_s=round(rng.random() * longest_delay(self.timers), 1),
            hold_s=round(_between(*holds(self.timers), rng), 1),
        )

    def _kind(self, before: int) -> Kind:
        """The kind that follows `before` earlier drills."""
        if not self.by_class:
            return _from_rounds(self.kinds, before, f"{self.seed}")
        letters = sorted({kind.letter for kind in self.kinds})
        letter = _from_rounds(letters, before, f"{self.seed} classes")
        own = [kind for kind in self.kinds if kind.letter == letter]
        return _from_rounds(own, before // len(letters), f"{self.seed} class {letter}")

    def _doubled(self, one: Aimed, number: int) -> Aimed:
        """Adds a second fault to some drills, if the two are compatible."""
        rng = Random(f"{self.seed} second {number}")  # noqa: S311 - a separate stream leaves other draws unchanged
        if not self.double or rng.random() >= DOUBLE_SHARE:
            return one
        kind = _one_of(self.kinds, rng)
        return combine_faults(one, (kind.fault, _target(kind, rng))) or one

    def after(self, number: int) -> Iterator[Planned]:
        """All drills after this number; 0 for all."""
        return map(self.planned, count(number + 1))


def longest_delay(timers: Timers) -> float:
    """The period of the slowest monitor, health check or heartbeat, so that every phase of each is equally likely."""
    return max(
        timers.monitor_interval,
        timers.agent_report,
        timers.check_interval,
        timers.api_check_interval,
        timers.osd_heartbeat_interval,
        timers.guest_check_interval,
        timers.vrrp_advert,
    )


def holds(timers: Timers) -> tuple[float, float]:
    """(shortest, longest) hold time: from what a drill needs to confirm that an outage has ended, to the cloud's
    slowest reaction to a lost member."""
    shortest = Windows().steady
    # A bad request late in the hold restarts it, and both must end before the host heals itself.
    longest = (HEALED_AFTER_S - Windows().served) / 2
    return shortest, min(max(shortest, timers.network_reassigned()), longest)


def _target(kind: Kind, rng: Random) -> str:
    if kind.count == 1:
        return _one_of((*kind.words, *kind.pool), rng)
    chosen = _shuffled(kind.pool, rng)[: kind.count]
    return ",".join(name for name in kind.pool if name in chosen)


def _from_rounds(items: Sequence[T], before: int, seed: str) -> T:
    lap, place = divmod(before, len(items))
    return _shuffled(items, Random(f"{seed} round {lap}"))[place]  # noqa: S311


def _one_of(items: Sequence[T], rng: Random) -> T:
    return items[int(rng.random() * len(items))]


def _between(least: float, most: float, rng: Random) -> float:
    return least + (most - least) * rng.random()


def _shuffled(items: Sequence[T], rng: Random) -> list[T]:
    keys = [rng.random() for _ in items]
    return [one for _, one in sorted(zip(keys, items, strict=True), key=lambda each: each[0])]
