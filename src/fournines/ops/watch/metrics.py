"""Probe samples as Prometheus metrics.

Counters end in _total and times are seconds. Every series that the rules read exists from the first scrape, at 0,
because `rate` misses the increment that creates a series. That is why error kinds have a separate counter.

Label values are names from the cloud file, probe names, outcomes and error kinds (at most `KINDS` per probe). Response
texts, addresses and ids never become labels.
"""

from __future__ import annotations

import time
from collections.abc import Callable, Collection, Iterable

from prometheus_client import (
    CollectorRegistry,
    Counter,
    Gauge,
    Histogram,
    Info,
    ProcessCollector,
    disable_created_metrics,
)

from fournines import __version__
from fournines.clients.prober.samples import Sample
from fournines.clients.probes import Probe
from fournines.ops.watch.outcome import OUTCOMES, Outcome, outcome
from fournines.ops.watch.probe_state import ProbeState

LABELS = ("cloud", "probe", "service", "column")
KINDS = 16
"""The most error kinds per probe. Further kinds count as `other`."""
OTHER = "other"
_FAST_S = (0.01, 0.025, 0.05, 0.1, 0.25, 0.5, 1.0)
_LATENESS_S = (0.001, 0.005, 0.02, 0.1, 0.5, 1.0, 2.5)


def buckets(deadlines_s: Iterable[float]) -> tuple[float, ...]:
    """Histogram bounds in seconds. Each deadline is one, and the largest is the last, since no success takes longer."""
    deadlines = set(deadlines_s)
    return tuple(sorted({bound for bound in _FAST_S if bound < max(deadlines)} | deadlines))


class Metrics:
    """The metrics of one cloud's probes. Call `take` from one thread; scrapes may come from others."""

    def __init__(self, cloud: str, probes: Collection[Probe], clock: Callable[[], float] = time.monotonic) -> None:
        # Otherwise each counter gets a second series with its creation time.
        disable_created_metrics()
        self.registry = registry = CollectorRegistry()
        self._families = families = _Families(registry, buckets(probe.deadline_s for probe in probes))
        self._lateness = families.lateness.labels(cloud)
        self._probes = {probe.name: _ProbeMetrics(cloud, probe, families, clock) for probe in probes}
        ProcessCollector(registry=registry)

    def take(self, sample: Sample) -> None:
        """Record a sample. Call in order of completion."""
        self._lateness.observe(max(0.0, sample.start - sample.intended))
        self._probes[sample.probe].take(sample)


class _Families:
    """The metric families, shared by all probes."""

    def __init__(self, registry: CollectorRegistry, bounds: tuple[float, ...]) -> None:
        self.requests = Counter(
            "fournines_probe_requests",
            "Requests by outcome: ok, slow (missed the deadline), error, unknown (the prober itself was late).",
            (*LABELS, "outcome"),
            registry=registry,
        )
        self.errors = Counter(
            "fournines_probe_errors",
            "Requests with the outcome error, by kind.",
            (*LABELS, "kind"),
            registry=registry,
        )
        self.latency = Histogram(
            "fournines_probe_latency_seconds",
            "Latency of successful requests, from their scheduled start.",
            LABELS,
            buckets=bounds,
            registry=registry,
        )
        self.age = Gauge(
            "fournines_probe_last_good_age_seconds",
            "Time since the last successful request, or since the watch started.",
            LABELS,
            registry=registry,
        )
        self.outages = Counter(
            "fournines_probe_outages",
            "Outages started: runs of failed requests, in order of scheduled start.",
            LABELS,
            registry=registry,
        )
        self.outage = Gauge(
            "fournines_probe_outage_seconds",
            "Duration of the current outage, from the start of the last successful request; 0 if there is none.",
            LABELS,
            registry=registry,
        )
        self.lateness = Histogram(
            "fournines_prober_lateness_seconds",
            "Delay between the scheduled and the actual start of requests.",
            ("cloud",),
            buckets=_LATENESS_S,
            registry=registry,
        )
        Info("fournines_build", "Version of nines.", registry=registry).info({"version": __version__})


class _ProbeMetrics:
    """The series of one probe."""

    def __init__(self, cloud: str, probe: Probe, families: _Families, clock: Callable[[], float]) -> None:
        labels = (cloud, probe.name, probe.service, probe.column)
        self._deadline_s = probe.deadline_s
        self._state = state = ProbeState(clock())
        self._requests: dict[Outcome, Counter] = {each: families.requests.labels(*labels, each) for each in OUTCOMES}
        self._latency = families.latency.labels(*labels)
        self._outages = families.outages.labels(*labels)
        self._kinds: dict[str, Counter] = {}
        self._errors = families.errors
        self._labels = labels
        families.age.labels(*labels).set_function(lambda: state.age_s(clock()))
        families.outage.labels(*labels).set_function(lambda: state.outage_s(clock()))

    def take(self, sample: Sample) -> None:
        found = outcome(sample, self._deadline_s)
        self._requests[found].inc()
        if found == "ok":
            self._latency.observe(sample.latency)
        if not (sample.ok or sample.slow):
            self._error(sample.error or OTHER).inc()
        before = self._state.begun
        self._state.add(sample, found)
        self._outages.inc(self._state.begun - before)

    def _error(self, kind: str) -> Counter:
        if kind not in self._kinds and len(self._kinds) >= KINDS - 1:
            kind = OTHER
        if kind not in self._kinds:
            self._kinds[kind] = self._errors.labels(*self._labels, kind)
        return self._kinds[kind]
