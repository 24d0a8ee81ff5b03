"""The status exporter, a daemon on each monitoring host: `exporter.py CLOUD ADDRESS`."""

from __future__ import annotations

import hashlib
import math
import sys
import time
from collections.abc import Iterator, Sequence
from pathlib import Path

from cryptography import x509
from prometheus_client import CollectorRegistry, start_http_server
from prometheus_client.core import GaugeMetricFamily
from prometheus_client.registry import Collector

from fournines import codes
from fournines.ops import maintain, status
from fournines.ops.alerts.agents import PING_S, Agent
from fournines.ops.alerts.tracker import Tracker
from fournines.ops.facts import MON, Views, facts
from fournines.parallel import parallel
from fournines.services.ceph.mon import CephFacts
from fournines.services.monitoring import NAME, payload
from fournines.services.monitoring.options import options
from fournines.services.monitoring.service import MonitoringFacts
from fournines.services.monitoring.targets import STATUS_PORT

_KNOWN_TROUBLE_S = 30.0
"""The pause between rounds while a host recovers, or one of its daemons is in a restart loop."""
_NEARFULL = 0.85


class Exporter(Collector):
    def __init__(self, file: Path) -> None:
        self._file, self._modified = file, 0
        self._agents: dict[str, Agent] = {}
        self._tracker = Tracker()
        self._drained: dict[str, set[str]] = {}
        self._metrics: Sequence[GaugeMetricFamily] = ()
        self._slot, self._ended, self._rounds = 0, -math.inf, 0

    def collect(self) -> Sequence[GaugeMetricFamily]:
        return self._metrics

    def certificates(self) -> dict[str, x509.Certificate]:
        """The newest on any host, in place of the vault's."""
        files = {pair for each in self._agents.values() for pair in each.results.get("certificates", {}).items()}
        found = [(name, x509.load_pem_x509_certificate(pem.encode())) for name, pem in files if pem]
        return dict(sorted(found, key=lambda each: each[1].not_valid_before_utc))

    def step(self) -> None:
        if (modified := self._file.stat().st_mtime_ns) != self._modified:
            self._cloud, self._modified, self._slot = payload.loads(self._file.read_text()), modified, 0
            self._options = options(self._cloud)
            known = {each.host: each for each in self._agents.values()}
            self._agents = {host.name: known.get(host) or Agent(host) for host in self._cloud.hosts}
        parallel(Agent.ping, self._agents.values())
        if due := self._due():
            self._round(due)

    def _due(self) -> list[Agent]:
        """Regular rounds follow the wall clock, so that all exporters share the agents' runs. Other rounds omit the
        compute hosts that have no news, and all other hosts while one is still starting."""
        tracker, agents, idle_s = self._tracker, self._agents, time.monotonic() - self._ended
        if (slot := int(time.time() // self._options.check_seconds)) != self._slot:
            self._slot = slot
            return [*agents.values()]
        changed = {name for name, each in agents.items() if each.changed}
        troubled = {each.host for each in tracker.firing | tracker.pending}
        recovering = {name for name in tracker.last_down if name in agents and not agents[name].silent}
        urgent = changed - troubled or (tracker.pending and idle_s >= self._options.pending_seconds)
        if not urgent and not ((changed or recovering) and idle_s >= _KNOWN_TROUBLE_S):
            return []
        if not (urgent or tracker.pending) and changed <= recovering and all(agents[it].failing for it in recovering):
            return [agents[name] for name in recovering]
        return [it for name, it in agents.items() if name in changed or name in troubled or not it.host.compute_only]

    def _round(self, due: Sequence[Agent]) -> None:
        cloud, agents, tracker, began = self._cloud, self._agents, self._tracker, time.monotonic()
        parallel(Agent.check, due)
        # The checks may have taken longer than a host's silence.
        parallel(Agent.ping, [each for each in due if each.silent])
        views = {name: each.view(cloud) for name, each in agents.items()}
        tracker.last_down |= {name: each.booted for name, each in agents.items() if each.booted > self._ended}
        self._ended, self._rounds = time.monotonic(), self._rounds + 1
        # A mark that cannot be read now still holds.
        marks, unreadable = maintain.in_maintenance(cloud, views), {*maintain.unknown(cloud, views)}
        duties = {name: {*marks.get(name, ())} | self._drained.get(name, set()) & unreadable for name in agents}
        self._drained = {name: own for name, own in duties.items() if own}
        before = tracker.firing
        tracker.update(
            cloud,
            status.lines(cloud, self, views),
            silent={name: agents[name].responded for name, view in views.items() if not view.reachable},
            drained=self._drained,
            during=(began, self._ended),
            pending_s=self._options.pending_seconds,
        )
        for each in before ^ tracker.firing:
            print("resolved" if each in before else "firing", each.severity, each.code, each.summary, flush=True)
        # After a restart it must not vote against the alerts that it has yet to confirm.
        if self._metrics or not tracker.pending or self._rounds > 2:
            self._metrics = [*self._problems(), *_capacity(views)]

    def _problems(self) -> Iterator[GaugeMetricFamily]:
        labels = ("code", "subject", "host", "severity", "cause")
        problem = GaugeMetricFamily("fournines_problem", "A problem of nines status.", labels=("id", *labels))
        info = GaugeMetricFamily("fournines_problem_info", "Its texts.", labels=("id", "summary", "remedy"))
        out = GaugeMetricFamily("fournines_host_out", "The host is down or in maintenance.", labels=("host",))
        for each in self._tracker.firing:
            values = [getattr(each, name) for name in labels]
            key = hashlib.sha256(repr(values).encode()).hexdigest()[:12]
            problem.add_metric([key, *values], 1)
            info.add_metric([key, each.summary, codes.catalogue()[each.code].fix], 1)
        for host in {*self._tracker.last_down, *self._drained}:
            out.add_metric([host], 1)
        yield from (problem, info, out)
        yield GaugeMetricFamily("fournines_status_timestamp_seconds", "End of the last round of checks.", time.time())


def _capacity(views: Views) -> Iterator[GaugeMetricFamily]:
    found: dict[str, Sequence[float]] = {}
    for host in views:
        found.update(MonitoringFacts(facts(views, host, NAME)).compute)
        if (ceph := CephFacts(facts(views, host, MON))).bytes:
            found["ceph"] = ceph.used, ceph.bytes * _NEARFULL
    for index, name in enumerate(("used", "limit")):
        family = GaugeMetricFamily(f"fournines_capacity_{name}", "In bytes or CPUs.", labels=("subject",))
        for subject, figures in found.items():
            family.add_metric([subject], figures[index])
        yield family


def main(file: str, address: str) -> None:
    exporter, registry = Exporter(Path(file)), CollectorRegistry()
    registry.register(exporter)
    start_http_server(STATUS_PORT, address, registry)
    while True:
        exporter.step()
        time.sleep(PING_S - time.time() % PING_S)


if __name__ == "__main__":
    main(*sys.argv[1:])
