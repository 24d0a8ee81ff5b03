"""Merges the replicas into one report, a day at a time.

A sample stands for one polling interval (`meter_exporter.py`), and each replica knows which polls it has. If one has
all polls of a kind, it sums them by project. Otherwise every replica returns its samples by resource, and `integral`
counts each resource once a second. Time without a poll is reported, and never estimated.
"""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Collection, Iterable, Mapping
from dataclasses import dataclass

from fournines.errors import NinesError
from fournines.events import Event, Observer, silent
from fournines.hosts import Fleet
from fournines.model.cloud import Cloud
from fournines.ops.usage.model import FIGURES, Figure, Gap, Project, Usage
from fournines.ops.usage.period import written
from fournines.ops.usage.replicas import Query, Replicas, Series
from fournines.ops.usage.spans import Level, Span, integral, union, without
from fournines.services.metering import ceilometer
from fournines.services.metering.onhost.meter_exporter import POLLED

_DAY = 86_400
_TARGETS = ('group by (host) (last_over_time(up{job="compute"}[1m]))', 60)


@dataclass(frozen=True, slots=True)
class _Polls:
    """The polls of one agent and kind that one replica has."""

    replica: str
    kind: str
    host: str
    """Empty for the controllers' agents, which are interchangeable."""
    interval: int
    spans: list[Span]


@dataclass(frozen=True, slots=True)
class _Day:
    polls: list[_Polls]
    targets: Series
    """When each compute host belonged to the cloud."""
    names: Series
    levels: Mapping[tuple[Figure, str, str], list[Level]]
    """By figure, project and resource."""


def require_metering(cloud: Cloud) -> None:
    """Raises NinesError."""
    if "ceilometer" not in cloud.services:
        remedy = "add `ceilometer: {}` under services, and run nines apply; usage is recorded from then on"
        raise NinesError(f"{cloud.name} has no metering", remedy, code="USAGE-NO-METERING")


def collect(cloud: Cloud, fleet: Fleet, period: Span, observer: Observer = silent) -> Usage:
    """Raises NinesError if no replica answers."""
    replicas = Replicas({host.name: fleet[host.name] for host in cloud.services["prometheus"].hosts})
    totals: dict[str, dict[Figure, float]] = defaultdict(lambda: defaultdict(float))
    names: dict[str, str] = {}
    polls: list[_Polls] = []
    targets: Series = []
    observer(Event("start", "usage", f"reading {', '.join(replicas.names)}"))
    for window in _days(replicas, period):
        observer(Event("wait", "usage", f"the samples from {written(window[0])}"))
        while (day := _read(replicas, window)) is None:
            observer(Event("note", "usage", f"going on without {', '.join(replicas.unreachable)}"))
        for (figure, project, _), levels in day.levels.items():
            totals[project][figure] += integral(levels) * figure.factor
        for labels, _ in sorted(day.names, key=lambda series: series[1][-1][1]):
            names[labels["project"]] = labels.get("resource_name", "")
        polls += day.polls
        targets += day.targets
    observer(Event("done", "usage", f"read {', '.join(replicas.names)}"))
    measured = {each.kind for each in polls}
    projects = [
        Project(key, names.get(key), {one.name: totals[key][one] if one.kind in measured else None for one in FIGURES})
        for key in sorted({*totals, *names}, key=lambda key: (names.get(key, key), key))
    ]
    compute = ceilometer.COMPUTE_KINDS if "ceilometer-compute" in cloud.services else ()
    gaps = _gaps({*measured, *compute, *ceilometer.central_kinds(cloud)}, polls, targets, period)
    return Usage(cloud.name, *period, tuple(projects), tuple(gaps), dict(sorted(replicas.unreachable.items())))


def _days(replicas: Replicas, period: Span) -> Iterable[Span]:
    """The period in UTC days, without those of which no replica has anything."""
    query = (f"group(last_over_time({POLLED}[{_DAY + 1}s] offset -1d))", _DAY)
    answers = replicas.ask(dict.fromkeys(replicas.names, (query,)), period)
    for start, end in union(level for each in answers.values() for _, levels in each[query] for level in levels):
        for midnight in range(start // _DAY * _DAY, end, _DAY):
            yield max(start, midnight), min(end, midnight + _DAY)


def _read(replicas: Replicas, window: Span) -> _Day | None:
    """None if a replica failed after its polls were counted on."""
    markers = [(f"last_over_time({POLLED}[1s]) == {interval}", interval) for interval in ceilometer.INTERVALS]
    first = replicas.ask(dict.fromkeys(replicas.names, (*markers, _TARGETS)), window)
    polls = [
        _Polls(replica, labels["kind"], labels.get("host", ""), marker[1], union(levels))
        for replica, answer in first.items()
        for marker in markers
        for labels, levels in answer[marker]
    ]
    plan: dict[str, dict[Query, Figure | None]] = defaultdict(dict)
    for figure in FIGURES:
        sources = _sources([each for each in polls if each.kind == figure.kind])
        for replica, interval in sources:
            plan[replica][_query(figure, interval, by_project=len(sources) == 1), interval] = figure
    for replica, interval in _sources([each for each in polls if each.kind == "projects"]):
        plan[replica]["last_over_time(ceilometer_project_info[1s])", interval] = None
    second = replicas.ask({replica: list(queries) for replica, queries in plan.items()}, window)
    if second.keys() != plan.keys():
        return None
    names: Series = []
    found: dict[tuple[Figure, str, str], list[Level]] = defaultdict(list)
    for replica, queries in plan.items():
        for query, figure in queries.items():
            for labels, levels in second[replica][query]:
                if figure:
                    found[figure, labels["project"], labels.get("resource", "")] += levels
                else:
                    names.append((labels, levels))
    return _Day(polls, [series for answer in first.values() for series in answer[_TARGETS]], names, found)


def _by_host(polls: Iterable[_Polls]) -> dict[str, list[Span]]:
    found: dict[str, list[Span]] = defaultdict(list)
    for each in polls:
        found[each.host] += each.spans
    return {host: union(spans) for host, spans in found.items()}


def _sources(polls: Collection[_Polls]) -> list[tuple[str, int]]:
    """The (replica, interval) to read for these polls of one kind: one that covers them all, or else every one."""
    sources, everything = sorted({(each.replica, each.interval) for each in polls}), _by_host(polls)
    for source in sources:
        if _by_host(each for each in polls if (each.replica, each.interval) == source) == everything:
            return [source]
    return sources


def _query(figure: Figure, interval: int, *, by_project: bool) -> str:
    """A guest that migrates is on two hosts for a while, so each resource is first reduced to one series."""
    polled = f'last_over_time({POLLED}{{kind="{figure.kind}"}}[1s]) == {interval}'
    samples = f"last_over_time(ceilometer_{figure.meter}[1s]) and on (instance) ({polled})"
    resources = f"{'group' if figure.counts else 'max'} by (project, resource) ({samples})"
    return f"sum by (project) ({resources})" if by_project else resources


def _gaps(kinds: Collection[str], polls: Collection[_Polls], targets: Series, period: Span) -> Iterable[Gap]:
    members: dict[str, list[Level]] = defaultdict(list)
    for labels, levels in targets:
        members[labels["host"]] += levels
    for kind in dict.fromkeys(figure.kind for figure in FIGURES if figure.kind in kinds):
        covered = _by_host(each for each in polls if each.kind == kind)
        everywhere = without([period], (span for spans in covered.values() for span in spans))
        yield from (Gap(kind, None, *span) for span in everywhere)
        for host in sorted(members) if kind in ceilometer.COMPUTE_KINDS else ():
            yield from (Gap(kind, host, *span) for span in without(members[host], everywhere + covered.get(host, [])))
