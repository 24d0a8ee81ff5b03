"""Renders the status page: one response with inline CSS, SVG and script. All text is escaped."""

from __future__ import annotations

import base64
import hashlib
import time
from collections import Counter
from collections.abc import Callable, Sequence
from dataclasses import asdict, dataclass
from importlib import resources
from typing import Any

from jinja2 import Environment, StrictUndefined

from fournines import __version__
from fournines.clients.prober.run import Beat
from fournines.clients.prober.samples import Sample
from fournines.clients.probes._http import DECLINED
from fournines.model.cloud import Cloud
from fournines.ops.watch import sla
from fournines.ops.watch.alerts import AlertReader
from fournines.ops.watch.history.budget import Budget, Period
from fournines.ops.watch.history.recorder import conclusive
from fournines.ops.watch.history.store import History
from fournines.ops.watch.history.timeline import HOUR_S, Span, Totals
from fournines.ops.watch.inspector import Inspector
from fournines.ops.watch.os_cloud import OsCloud
from fournines.ops.watch.page import formatting
from fournines.ops.watch.page.topology import topology

_OVERDUE_S = 5.0
"""A probe's state is unknown once its next result is this late."""


@dataclass(frozen=True, slots=True)
class _ProbeRow:
    beat: Beat
    state: str
    detail: str
    spans: list[Span]

    @property
    def totals(self) -> Totals:
        return Totals(*(sum(span.end - span.start for span in self.spans if span.up == up) for up in (True, False)))


class Page:
    """Call `take` from one thread; `html` and `data` may be called from others."""

    def __init__(
        self,
        cloud: Cloud | OsCloud,
        beats: Sequence[Beat],
        history: History,
        inspector: Inspector | None,
        clock: Callable[[], float] = time.time,
        alerts: AlertReader | None = None,
    ) -> None:
        self._alerts = alerts
        self._cloud, self._beats, self._history, self._inspector, self._clock = cloud, beats, history, inspector, clock
        self._latest: dict[str, tuple[Sample, float]] = {}
        folder = resources.files("fournines.ops.watch.page")
        html, style, script = ((folder / name).read_text("utf-8") for name in ("page.html", "style.css", "refresh.js"))
        environment = Environment(autoescape=True, undefined=StrictUndefined, trim_blocks=True, lstrip_blocks=True)
        shared = {"style": style, "script": script, "fmt": formatting, "version": __version__}
        self._template = environment.from_string(html, shared)
        self._report = environment.from_string((folder / "sla.html").read_text("utf-8"), shared)
        self.policy = (
            f"default-src 'none'; style-src {_hash(style)}; script-src {_hash(script)}; connect-src 'self'; "
            "img-src data:; base-uri 'none'; form-action 'none'"
        )
        """The Content-Security-Policy."""

    def take(self, sample: Sample) -> None:
        # A hung request times out after later ones have succeeded.
        if sample.probe not in self._latest or sample.seq > self._latest[sample.probe][0].seq:
            self._latest[sample.probe] = sample, self._clock()

    def html(self) -> str:
        inspections = self._inspector.latest() if self._inspector else {}
        now = int(self._clock())
        probes = [
            _ProbeRow(beat, *self._state(beat), self._history.spans(beat.probe, now - HOUR_S, now))
            for beat in self._beats
        ]
        return self._template.render(
            cloud=self._cloud,
            now=now,
            probes=probes,
            probe_counts=Counter(row.state for row in probes),
            service_of=sla.services_of_probes(),
            month=self._budgets(Period.month(now), now),
            year=self._budgets(Period.year(now), now),
            warnings=self._history.warnings(),
            inspector=self._inspector,
            topology=topology(self._cloud, inspections) if isinstance(self._cloud, Cloud) else None,
            overview=self._alerts.latest() if self._alerts else None,
        )

    def data(self) -> dict[str, Any]:
        """The page's states, for /status.json. `alerts` and `capacity` are null while they are unknown."""
        now = int(self._clock())
        found: dict[str, Any] = {"cloud": self._cloud.name, "time": now, "sla": self._cloud.sla}
        found["probes"] = {
            beat.probe: dict(zip(("state", "detail"), self._state(beat), strict=True)) for beat in self._beats
        }
        found["budgets"] = {
            name: {probe: _budget_data(budget) for probe, budget in self._budgets(period, now)[1].items()}
            for name, period in (("month", Period.month(now)), ("year", Period.year(now)))
        }
        found |= {"hosts": {}, "services": {}, "alerts": None, "capacity": None}
        if isinstance(self._cloud, Cloud):
            states = topology(self._cloud, self._inspector.latest() if self._inspector else {})
            found["hosts"] = {it.host.name: {"state": it.state, "services": it.services} for it in states.hosts}
            found["services"] = {it.placement.name: it.state for it in states.services}
        if self._alerts and not isinstance(overview := self._alerts.latest(), str):
            found |= asdict(overview)
        return found

    def report(self, month: str, *, as_csv: bool) -> str:
        """`month`: YYYY-MM, or empty for the current one. Raises ValueError."""
        now, alerts = self._clock(), self._alerts.alerting.history if self._alerts else None
        period = sla.month_named(month, now) if month else Period.month(now)
        report = sla.report(self._history.folder, period, self._cloud.sla, now, alerts)
        return report.as_csv() if as_csv else self._report.render(cloud=self._cloud, report=report)

    def _state(self, beat: Beat) -> tuple[str, str]:
        if beat.probe not in self._latest:
            return "unknown", "no result yet"
        sample, received = self._latest[beat.probe]
        if abs(self._clock() - received) > beat.interval_s + beat.deadline_s + _OVERDUE_S:
            return "unknown", "no recent result"
        if not conclusive(sample, beat.deadline_s):
            return "unknown", str(sample.error) if sample.error in DECLINED.values() else "the prober was late"
        if sample.ok:
            return "up", f"{sample.latency * 1000:.0f} ms"
        return "down", f"timed out after {beat.deadline_s:g} s" if sample.slow else sample.error or ""

    def _budgets(self, period: Period, now: int) -> tuple[Period, dict[str, Budget]]:
        """Includes probes that ran earlier in the period, so that dropping a probe does not hide its downtime."""
        totals = {beat.probe: Totals() for beat in self._beats} | self._history.totals(period.start, now)
        allowed_s = period.allowed_s(self._cloud.sla)
        return period, {probe: Budget(allowed_s, now - period.start, each) for probe, each in totals.items()}


def _budget_data(budget: Budget) -> dict[str, Any]:
    return {
        "state": budget.state,
        "left_seconds": budget.left_s,
        "down_seconds": budget.totals.down_s,
        "unobserved_seconds": budget.unobserved_s,
    }


def _hash(source: str) -> str:
    return f"'sha256-{base64.b64encode(hashlib.sha256(source.encode()).digest()).decode()}'"
