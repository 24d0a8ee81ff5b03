"""The monthly SLA report, from the history's files. A service is down while any of its probes is."""

from __future__ import annotations

import calendar
import csv
import io
import time
from collections.abc import Callable, Sequence
from dataclasses import dataclass, field
from pathlib import Path

from fournines.clients.canaries import canaries
from fournines.clients.probes import catalogue
from fournines.errors import NinesError
from fournines.ops.watch.history import files
from fournines.ops.watch.history.budget import Budget, Period
from fournines.ops.watch.history.timeline import DAY_S, Day, Totals, merge
from fournines.ops.watch.page.formatting import percent

AlertHistory = Callable[[Sequence[tuple[float, float]]], Sequence["Sequence[str] | None"]]
_ALERT_DELAY_S = 180
"""A failover is over before its alert fires."""
_MAX_LOOKUPS = 1000


@dataclass(order=True)
class Outage:
    start: int
    end: int
    service: str
    alerts: Sequence[str] | None = field(default=None, compare=False)
    """None: unknown."""


@dataclass(frozen=True, slots=True)
class Report:
    period: Period
    until: int
    services: dict[str, Budget]
    outages: list[Outage]
    warnings: list[str]

    def as_csv(self) -> str:
        text = io.StringIO()
        write = csv.writer(text).writerow
        write(
            (
                "kind",
                "service",
                "start",
                "end",
                "down_s",
                "up_s",
                "unobserved_s",
                "availability_percent",
                "slo",
                "alerts",
            )
        )
        for name, it in self.services.items():
            totals, month = it.totals, (_iso(self.period.start), _iso(self.until))
            share = percent(totals.up_s, totals.observed_s).removesuffix(" %")
            write(("month", name, *month, totals.down_s, totals.up_s, it.unobserved_s, share, it.state, ""))
        for each in self.outages:
            alerts = "unknown" if each.alerts is None else "; ".join(each.alerts)
            write(("outage", each.service, _iso(each.start), _iso(each.end), each.end - each.start, *[""] * 4, alerts))
        return text.getvalue()


def month_named(text: str, now: float) -> Period:
    """Raises ValueError."""
    try:
        start = calendar.timegm(time.strptime(text, "%Y-%m"))
    except ValueError:
        start = -1
    if not 0 <= start <= now:
        raise ValueError(f"give a month that has begun, such as {_iso(now)[:7]}")
    return Period.month(start)


def services_of_probes() -> dict[str, str]:
    return {name: probe.service for name, probe in (*catalogue().items(), *canaries().items())}


def report(folder: Path, period: Period, sla: float, now: float, alerts: AlertHistory | None = None) -> Report:
    until, service_of = min(period.end, int(now)), services_of_probes()
    totals: dict[str, Totals] = {}
    by_end: dict[tuple[str, int], Outage] = {}
    warnings: list[str] = []
    for midnight in range(period.start, until, DAY_S):
        try:
            probes, damaged = files.read(folder, midnight)
        except OSError:
            probes, damaged = Day(), True
        if damaged:
            warnings.append(f"{files.path(folder, midnight).name} is damaged; the lost time counts as not observed")
        day: Day = {}
        for probe, timeline in probes.items():
            merge(day, {service_of.get(probe, probe): timeline.between(0, until - midnight)})
        for name, timeline in day.items():
            totals[name] = totals.get(name, Totals()) + timeline.totals()
            for span in (each for each in timeline.spans(midnight) if not each.up):
                by_end[name, span.end] = Outage(by_end.pop((name, span.start), span).start, span.end, name)
    longest = sorted(by_end.values(), key=lambda each: each.start - each.end)[:_MAX_LOOKUPS]
    if alerts and longest:
        try:
            for outage, names in zip(
                longest, alerts([(it.start, it.end + _ALERT_DELAY_S) for it in longest]), strict=True
            ):
                outage.alerts = names
        except NinesError as error:
            warnings.append(f"alerts are unknown: {error.message}")
    allowed_s, elapsed_s = period.allowed_s(sla), until - period.start
    services = {name: Budget(allowed_s, elapsed_s, it) for name, it in sorted(totals.items()) if it.observed_s}
    return Report(period, until, services, sorted(by_end.values()), warnings)


def _iso(when: float) -> str:
    return time.strftime("%Y-%m-%dT%H:%M:%SZ", time.gmtime(when))
