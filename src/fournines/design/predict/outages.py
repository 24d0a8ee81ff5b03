"""The frequency and duration of outages in which too few parts of a user-visible service are up.

Averaging a daemon restart of seconds with a host repair of hours would give a duration that neither has, and would
understate how often bad years occur. So outages from single points of failure form separate streams for each rate,
split into restarts and repairs. Outages that need several parts down, which are comparatively rare, form one stream.
"""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Sequence

from fournines.design.faulttree.streams import YEAR_S, Stream
from fournines.design.predict.analysis import Analysis


def outages(analysis: Analysis) -> Sequence[Stream]:
    """Each stream's `cause` is the kind of its rate; it is empty for outages that need several parts down."""
    frequency: defaultdict[tuple[str, float], float] = defaultdict(float)
    for name in analysis.structure.spofs:
        # P(nothing else has the service down). Rounding can make it negative when something almost always has.
        critical = max(0.0, analysis.importance.birnbaum[name])
        for rate, per_year in analysis.structure.parts[name].failures(analysis.rates):
            frequency[rate.kind, rate.restart_seconds] += critical * per_year * rate.coverage
            frequency[rate.kind, rate.repair_hours * 3600] += critical * per_year * (1 - rate.coverage)
    found = [_stream(kind, per_year, per_year * seconds) for (kind, seconds), per_year in frequency.items()]
    left = analysis.outages_per_year - sum(frequency.values())
    left_s = analysis.unavailability * YEAR_S - sum(each.per_year * each.mean_s for each in found)
    found.append(_stream("", max(0.0, left), max(0.0, left_s)))
    return [each for each in found if each.per_year]


def _stream(kind: str, per_year: float, yearly_s: float) -> Stream:
    # An outage that lasts several years counts in each of them.
    per_year = max(per_year, yearly_s / YEAR_S)
    return Stream("too few parts are up", per_year, yearly_s / per_year if per_year else 0.0, cause=kind)
