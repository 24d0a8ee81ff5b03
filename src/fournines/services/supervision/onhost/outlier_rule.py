"""Decides when a controller ejects itself and when it returns. Pure functions.

Each controller pings every other about ten times a second. `LossWindow` counts a ping as lost only when a later one was
answered. So a peer that is down, partitioned or paused shows no loss: detecting that is Corosync's job.

While a link between two controllers in service loses pings, both ping faster (`ping_speedup`). Ejection still takes the
same number of lost pings, and a brief total outage counts no more than before: it is over when the first is noticed.

`outlier` holds for at most one controller of three. It requires that:

1. The controller loses packets to every responding peer in service, and there are at least two: with one, either end
   could be at fault.
2. These peers report almost no loss to each other, so the network between them is healthy.
3. They are a majority of all controllers, so the database, the broker and etcd keep quorum.

A peer without a recent report never counts as healthy. An ejected controller is `needed` if others have failed since
and it would complete a majority: a lossy controller is better than none. It is also needed if its ejection split the
database and it alone has the last commits; it then stays until the others have them.

A controller with a full disk ejects itself only if `can_leave`, which is false if all share one disk, as in a lab. One
that is starved of CPU refuses clients only if `can_shed_load`, which is false if all are busy.
"""

from collections.abc import Iterable, Mapping
from dataclasses import dataclass, field


@dataclass
class LossWindow:
    """Measures the loss of pings to one peer."""

    window: int
    """Size in pings. The window ends at the last answered one."""
    min_samples: int
    """With fewer pings, the loss rate is unknown."""
    sent: int = 0
    """Sequence number of the next ping."""
    first: int = 0
    """The first ping that counts."""
    last: int = -1
    """The last ping that was answered."""
    answered: set[int] = field(default_factory=set[int])
    """The answered pings within the window."""

    def ping(self) -> int:
        """Allocate the next sequence number."""
        number, self.sent = self.sent, self.sent + 1
        return number

    def record_reply(self, number: int) -> None:
        if not max(self.first, self.last - self.window + 1) <= number < self.sent:
            return
        for old in range(self.last - self.window + 1, number - self.window + 1):
            self.answered.discard(old)
        self.answered.add(number)
        self.last = max(self.last, number)

    def reset(self, number: int) -> None:
        """Discard everything before that ping."""
        self.first, self.last = number, number - 1
        self.answered.clear()

    def share(self) -> float | None:
        """The loss rate within the window, 0 to 1; None with too few samples."""
        known = self.last - max(self.first, self.last - self.window + 1) + 1
        return None if known < self.min_samples else 1 - len(self.answered) / known


@dataclass(frozen=True)
class PeerReport:
    """A peer's recent report about itself."""

    shares: Mapping[str, float | None]
    """Peer -> the loss rate to it."""
    out: bool
    """It has ejected itself, or is still booting."""
    full: bool
    """One of its disks is nearly full."""
    busy: bool
    """Foreign processes load its CPU."""
    member_missing: bool = False
    """Its database has no primary component, and waits for a member that is stopped."""


def outlier(shares: Mapping[str, float | None], reports: Mapping[str, PeerReport], limit: float) -> bool:
    """Whether this controller must eject itself. `shares`: peer -> loss rate. `reports`: only the recent ones. `limit`:
    the loss rate from which a link is bad; below half of it, a link is healthy."""
    serving = {peer for peer in reports if not reports[peer].out}
    bad = {peer for peer in serving if (share := shares.get(peer)) is not None and share >= limit}
    if len(bad) < 2 or bad != serving or not _majority(len(serving), shares) or _member_missing(reports):
        return False
    pairs = ((one, other) for one in bad for other in bad - {one})
    return all((share := reports[one].shares.get(other)) is not None and share < limit / 2 for one, other in pairs)


SPEEDUP = 4


def ping_speedup(shares: Mapping[str, float | None], reports: Mapping[str, PeerReport]) -> int:
    """The multiple of the normal ping rate for a controller in service. Each end of a bad link speeds up from the first
    ping that it loses itself. Arguments as for `outlier`."""
    return SPEEDUP if any(shares.get(peer) and not each.out for peer, each in reports.items()) else 1


def needed(reports: Mapping[str, PeerReport], shares: Mapping[str, float | None]) -> bool:
    """Whether the peers in service have a majority only with this controller, or their database waits for a stopped
    member. Arguments as for `outlier`."""
    serving = sum(not each.out for each in reports.values())
    return _member_missing(reports) or (_majority(serving + 1, shares) and not _majority(serving, shares))


def can_leave(reports: Mapping[str, PeerReport], shares: Mapping[str, float | None]) -> bool:
    """Whether the peers that are in service and have disk space are a majority. Arguments as for `outlier`."""
    return not _member_missing(reports) and _majority(
        sum(not (each.out or each.full) for each in reports.values()), shares
    )


def can_shed_load(reports: Mapping[str, PeerReport], shares: Mapping[str, float | None]) -> bool:
    """Like `can_leave`, but without counting busy peers."""
    return can_leave({peer: each for peer, each in reports.items() if not each.busy}, shares)


HOUR, MAX_HOLD_DOWN_S = 3600.0, 600.0


def hold_down(calm: float, ejected_at: Iterable[float], now: float) -> float:
    """Healthy seconds required before returning, given the times of past ejections. `calm` for the first two within an
    hour, then doubling: with intermittent loss, each return would cause another failover."""
    recent = sum(now - each < HOUR for each in ejected_at)
    return max(calm, min(calm * 2.0 ** (recent - 2), MAX_HOLD_DOWN_S))


def _member_missing(reports: Mapping[str, PeerReport]) -> bool:
    return any(each.member_missing for each in reports.values())


def _majority(number: int, shares: Mapping[str, float | None]) -> bool:
    return 2 * number > len(shares) + 1


def recovered(shares: Mapping[str, float | None], limit: float) -> bool:
    """Whether the loss has ended: at least one peer responds, and every known loss rate is low."""
    known = [share for share in shares.values() if share is not None]
    return bool(known) and max(known) < limit / 4
