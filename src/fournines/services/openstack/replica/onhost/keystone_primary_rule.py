"""Decides whether a controller of the primary region may serve Keystone. Pure."""

from collections.abc import Sequence
from typing import Literal, NamedTuple

Verdict = Literal["serving", "waiting", "superseded"]


class Report(NamedTuple):
    """What controllers tell each other."""

    term: int
    """The highest that it has heard of. A promotion first raises it on all of the standby's controllers."""
    copied: int
    """The highest term in which the standby got a copy, without which it cannot be promoted; else -1."""
    serving: bool
    """Its Keystone serves in `term`. A reboot ends that."""


def verdict(term: int, own: Report, siblings: Sequence[Report], standby: Sequence[Report], standbys: int) -> Verdict:
    """`term`: the one in which this region is primary. `siblings` and `standby`: the reports of the controllers that
    responded. `standbys`: the number of the standby's controllers.

    Invariants:
    - After hearing of a later term it never serves.
    - Once the standby has a copy, a region in which no controller serves resumes only after half of the standby's
      controllers have denied a promotion.
    - While one of its controllers serves, the region does not depend on the standby.
    """
    everyone = (own, *siblings, *standby)
    if any(each.term > term for each in everyone):
        return "superseded"
    if any(each.serving and each.term == term for each in (own, *siblings)):
        return "serving"
    if all(each.copied < term for each in everyone) or 2 * len(standby) >= standbys:
        return "serving"
    return "waiting"
