"""How often too few parts of a user-visible service are up, and for how long.

A daemon that is back in seconds and a host that people repair have a mean in common that neither takes, and that makes
bad years rarer than they are. So what one part brings about alone is told by the rate that it fails by, restarts and
repairs apart. What several parts bring about together, which is rare where the first is not, is one source.
"""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Sequence

from fournines.design.faulttree.streams import YEAR_S, Stream
from fournines.design.predict.analysis import Analysis


def outages(analysis: Analysis) -> Sequence[Stream]:
    """Their `cause` is the kind of the rate; empty for what several parts bring about together."""
    often: defaultdict[tuple[str, float], float] = defaultdict(float)
    for name in analysis.structure.singles:
        # It takes the service down where nothing else has. Where something nearly always has, it rounds below 0.
        alone = max(0.0, analysis.importance.birnbaum[name])
        for rate, per_year in analysis.structure.parts[name].failures(analysis.rates):
            often[rate.kind, rate.restart_seconds] += alone * per_year * rate.coverage
            often[rate.kind, rate.repair_hours * 3600] += alone * per_year * (1 - rate.coverage)
    found = [_stream(kind, per_year, per_year * seconds) for (kind, seconds), per_year in often.items()]
    left = analysis.outages_per_year - sum(often.values())
    left_s = analysis.unavailability * YEAR_S - sum(each.per_year * each.mean_s for each in found)
    found.append(_stream("", max(0.0, left), max(0.0, left_s)))
    return [each for each in found if each.per_year]


def _stream(kind: str, per_year: float, yearly_s: float) -> Stream:
    # One that lasts for years is in each of them.
    per_year = max(per_year, yearly_s / YEAR_S)
    return Stream("too few parts are up", per_year, yearly_s / per_year if per_year else 0.0, cause=kind)
