"""When a controller is the one that loses packets. Pure.

Every controller asks every other one ten times a second or so. `Lost` counts, for one of them, how many questions were
lost among those that were answered: a question counts as lost when a later one has been answered and it has not. A
peer that is silent, that was cut off or stood still has lost nothing by this measure: who is gone is Corosync's to say.

While a question is lost between two that serve they ask faster (`haste`). It takes as many lost ones as ever to
leave, so a moment in which all is lost counts no more than before: it is over when the first one is missed.

`outlier` holds for at most one controller of three:

1. It loses packets to every peer that answers and serves, and these are at least two: with one it could be either.
2. Each two of these say that they lose next to nothing to each other: so the network between them is well.
3. They are more than half of all controllers: database, broker and etcd can do without it.

Nobody who has not said so lately is believed to be well. `needed` holds for one that is out when others have failed
since, and it makes a majority of those that are left: one that loses packets is better than none. So it
does when it split the database as it left, and alone holds what was committed last: it stays until others have that.

One whose disks fill up leaves while it is `spared`, which does not hold where all have the same disk, as in a lab. One
that is starved of processors refuses clients while it is `relieved`, which does not hold where all are busy.
"""

from collections.abc import Iterable, Mapping
from dataclasses import dataclass, field


@dataclass
class Lost:
    """Of the questions to one peer."""

    window: int
    """So many questions, up to the last that was answered."""
    least: int
    """With fewer than so many, nothing is known yet."""
    asked: int = 0
    """Number of the next question."""
    began: int = 0
    """The first that counts."""
    last: int = -1
    """The last that was answered."""
    answered: set[int] = field(default_factory=set[int])
    """Those of the window."""

    def ask(self) -> int:
        """Number of the question that is sent now."""
        number, self.asked = self.asked, self.asked + 1
        return number

    def answer(self, number: int) -> None:
        if not max(self.began, self.last - self.window + 1) <= number < self.asked:
            return
        for old in range(self.last - self.window + 1, number - self.window + 1):
            self.answered.discard(old)
        self.answered.add(number)
        self.last = max(self.last, number)

    def begin(self, number: int) -> None:
        """What was before that question says nothing any more."""
        self.began, self.last = number, number - 1
        self.answered.clear()

    def share(self) -> float | None:
        """Of the questions of the window that were lost, 0 to 1; None: too few are known of."""
        known = self.last - max(self.began, self.last - self.window + 1) + 1
        return None if known < self.least else 1 - len(self.answered) / known


@dataclass(frozen=True)
class Told:
    """What a peer said of itself, lately."""

    shares: Mapping[str, float | None]
    """Peer -> what it loses to that one."""
    out: bool
    """It has taken itself out of service, or its host still starts."""
    full: bool
    """Little room is left on its disks."""
    busy: bool
    """Strangers keep its programs waiting for processors."""
    misses: bool = False
    """Its database has no primary component, and waits for a member that is stopped."""


def outlier(shares: Mapping[str, float | None], told: Mapping[str, Told], limit: float) -> bool:
    """Whether this controller must leave. `shares`: peer -> what is lost to it. `told`: what peers said, without those
    that said nothing lately. `limit`: from which share on a link is bad; below half of it, it is well."""
    serving = {peer for peer in told if not told[peer].out}
    bad = {peer for peer in serving if (share := shares.get(peer)) is not None and share >= limit}
    if len(bad) < 2 or bad != serving or not _majority(len(serving), shares) or _missed(told):
        return False
    pairs = ((one, other) for one in bad for other in bad - {one})
    return all((share := told[one].shares.get(other)) is not None and share < limit / 2 for one, other in pairs)


OFTENER = 4


def haste(shares: Mapping[str, float | None], told: Mapping[str, Told]) -> int:
    """How many times as often as usual a controller that serves asks. Both ends of a bad link do, each from the first
    question that it misses itself. Arguments as for `outlier`."""
    return OFTENER if any(shares.get(peer) and not each.out for peer, each in told.items()) else 1


def needed(told: Mapping[str, Told], shares: Mapping[str, float | None]) -> bool:
    """Whether those that serve are a majority with this controller alone, or their database waits for one that is
    stopped. Arguments as for `outlier`."""
    serving = sum(not each.out for each in told.values())
    return _missed(told) or (_majority(serving + 1, shares) and not _majority(serving, shares))


def spared(told: Mapping[str, Told], shares: Mapping[str, float | None]) -> bool:
    """Whether those that serve and have room on their disks are a majority without this controller. Arguments as for
    `outlier`."""
    return not _missed(told) and _majority(sum(not (each.out or each.full) for each in told.values()), shares)


def relieved(told: Mapping[str, Told], shares: Mapping[str, float | None]) -> bool:
    """Whether those by whom this controller is `spared` are a majority also without those that are busy."""
    return spared({peer: each for peer, each in told.items() if not each.busy}, shares)


HOUR, LONGEST = 3600.0, 600.0


def patience(calm: float, left: Iterable[float], now: float) -> float:
    """Seconds for which all must be well before a controller returns that left at these times; `calm` of them the first
    two times within an hour. Behind a cable that loses packets now and then each return would cost the next leaving."""
    often = sum(now - each < HOUR for each in left)
    return max(calm, min(calm * 2.0 ** (often - 2), LONGEST))


def _missed(told: Mapping[str, Told]) -> bool:
    return any(each.misses for each in told.values())


def _majority(number: int, shares: Mapping[str, float | None]) -> bool:
    return 2 * number > len(shares) + 1


def recovered(shares: Mapping[str, float | None], limit: float) -> bool:
    """Whether what it loses is no reason to stay away any more: a peer answers, and none is hard to reach."""
    known = [share for share in shares.values() if share is not None]
    return bool(known) and max(known) < limit / 4
