"""Runs one drill: a fault under probe load, followed by audits.

    refuse if a host is in maintenance -> heal -> wait for a healthy cloud -> resolve the target
    remove old rows and images, prepare the bucket -> start the probes
        baseline -> inject -> steady -> heal -> wait for a healthy cloud -> fail-back
    stop the probes -> remove guests -> round trips, final inspection -> audits -> clean up -> report
    collect the daemons' logs, even if there is no report

A blocking fault has no steady phase: it is held for a fixed time, during which service must stay stopped. A fault that
cuts off a minority adds a split-brain check: writes are sent to the minority, which must reject them.

The fault is healed on every exit path: an exception, SIGINT, SIGTERM, SIGHUP. Only SIGKILL leaves it in place. The next
drill of the same fault starts by healing it, and any drill undoes whatever the hosts' own heal timers would undo.
"""

from __future__ import annotations

import time
from collections.abc import Callable, Collection, Sequence
from concurrent.futures import ThreadPoolExecutor
from contextlib import AbstractContextManager, ExitStack, nullcontext
from dataclasses import dataclass, replace
from pathlib import Path
from typing import Any

from fournines.clients.demo import possible
from fournines.clients.demo.find import Guest, find
from fournines.clients.prober import samples as sampled
from fournines.clients.prober.run import Plan
from fournines.clients.prober.samples import Sample
from fournines.clients.prober.selection import api_of, probes_of, supported_by_guest
from fournines.clients.probes import Api, Connections, HostProbe, Probe
from fournines.clients.verify.run import BOUND, Verified, verify
from fournines.deploy.inspect import check_health, inspect
from fournines.deploy.lock import cloud_lock
from fournines.drills import fences, logs, targeted_writer
from fournines.drills.alerts import AlertAudit
from fournines.drills.audits import Evidence, Verdict, audit_all
from fournines.drills.bounds import bound, floor
from fournines.drills.faults import Fault, undo_all
from fournines.drills.fleet import ProbeFleet
from fournines.drills.focus import beat_of, check_focus
from fournines.drills.forecast import Forecast, affecting, forecast
from fournines.drills.heal_guard import always_healed
from fournines.drills.healthy import await_healthy
from fournines.drills.host_probes import assign_hosts
from fournines.drills.impact import classes, lost_parts
from fournines.drills.leftovers import Leftovers
from fournines.drills.neighbours import monitoring
from fournines.drills.phases import Phases
from fournines.drills.quorum_loss import standstill, stops_storage
from fournines.drills.report import Marks, ProbeReport, Report, probe_report, void_reasons
from fournines.drills.request_rate import now
from fournines.drills.results import Results
from fournines.drills.sequence import FaultSequence
from fournines.drills.targets import NO_TARGET, means, resolve
from fournines.drills.windows import Windows
from fournines.drills.workload import Workload, WorkloadRun, prepared
from fournines.errors import DrillError
from fournines.events import Event, Observer, silent
from fournines.hosts import Fleet, timeout_factor
from fournines.model.budgets import budget, in_force
from fournines.model.cloud import Cloud
from fournines.model.evacuation import guests_per_host
from fournines.ops import status
from fournines.ops.alerts.client import Alerting
from fournines.ops.facts import Views
from fournines.ops.maintain.site import Site
from fournines.services.openstack.common import database
from fournines.state import State


def drill(
    cloud: Cloud,
    fleet: Fleet,
    state: State,
    fault: Fault,
    target: str,
    observer: Observer = silent,
    windows: Windows | None = None,
    speed: float = 1,
    results: Results | None = None,
    on_forecast: Callable[[Forecast], None] | None = None,
    aside: Callable[[Views], Collection[str]] = lambda views: (),
    connections: Connections = "fresh",
    requested: Collection[str] = (),
    focus: str | None = None,
    workload: Workload | None = None,
    alerts: bool = False,
) -> Report:
    """Run one drill and return its report. Takes the cloud's lock, so the caller must not hold it.

    `target`: see `targets.resolve`; `none` for a harmless fault. `speed` multiplies the probes' rates. `results`: the
    evidence folder, by default a new one. `on_forecast` receives the expected outages just before the fault. `aside`
    returns the hosts in maintenance. `connections`: how API clients connect. `requested`: names of opt-in probes.
    `focus`: a service or probe to measure finely, at the expense of the others. `workload`: customers' operations.
    `alerts`: audit the fault's alert.

    Blocks. In the main thread, SIGINT, SIGTERM and SIGHUP raise KeyboardInterrupt. Raises DrillError (unhealthy cloud,
    host in maintenance, unknown target, errors in the baseline, dead prober), LockedError, or HostError (the fault
    could not be injected or healed). The fault is healed in every case.
    """
    check_focus(focus, probes_of(cloud, requested))
    if workload:
        workload.check(fault)
    folder = results.folder if results else None
    with (
        cloud_lock(cloud, state, fleet, f"drill {fault.name}"),
        logs.collecting(cloud, fleet, observer, folder) as on_target,
    ):
        vault = state.vault()
        run = Run(
            cloud=cloud,
            fleet=fleet,
            fault=fault.aimed(target),
            equip=lambda aimed, names, views: aimed.equipped(means(cloud, fleet, vault, views), names),
            target=target,
            api=api_of(cloud, vault),
            look=lambda: inspect(cloud, fleet, observer=observer),
            check_health=lambda hosts: check_health(cloud, fleet, hosts, observer),
            # Like every recovery timeout, this one grows on slow CPUs.
            verify=lambda: verify(cloud, vault, observer, BOUND * timeout_factor() / now(cloud)),
            guest=lambda: find(cloud, vault),
            results=lambda: results or Results.new(state.results, fault.name),
            observer=observer,
            windows=windows or Windows(),
            speed=speed,
            on_forecast=on_forecast,
            in_maintenance=aside,
            connections=connections,
            requested=requested,
            focus=focus,
            undo=lambda: undo_all(fleet[host.name] for host in cloud.hosts),
            pace=lambda: now(cloud),
            neighbours=lambda note, file: monitoring(cloud, state, note, file),
            on_target=on_target,
            workload=lambda folder: prepared(Site(cloud, fleet, vault, observer), workload, folder),
            alerts=AlertAudit(
                cloud, Alerting(cloud, fleet), lambda: status.lines(cloud, vault, inspect(cloud, fleet)), observer
            )
            if alerts
            else None,
        )
        return run()


def round_trips(found: Sequence[Verified]) -> Verdict:
    """The verdict on the API round trips."""
    failed = [each for each in found if each.ok is False]
    unknown = [each.service for each in found if each.ok is None]
    if failed:
        return Verdict("round-trips", "fail", "; ".join(f"{each.service}: {each.detail}" for each in failed))
    if unknown:
        return Verdict("round-trips", "unknown", f"not verified: {', '.join(unknown)}")
    return Verdict("round-trips", "ok", ", ".join(f"{each.service} {each.seconds or 0:.1f} s" for each in found))


@dataclass(frozen=True, slots=True, kw_only=True)
class Run:
    """One drill, with all its dependencies injected."""

    cloud: Cloud
    fleet: Fleet
    fault: Fault
    target: str
    api: Api
    equip: Callable[[Fault, Sequence[str], Views], Fault] = lambda fault, names, views: fault
    """Binds the fault to the resources that it needs for these hosts."""
    look: Callable[[], Views]
    check_health: Callable[[Collection[str]], Views] | None = None
    """A health-only inspection of some hosts, which disturbs the running probes less. None: use `look`."""
    verify: Callable[[], Sequence[Verified]]
    guest: Callable[[], Guest | None] = lambda: None
    """The guest that is probed through its floating IP."""
    results: Callable[[], Results]
    observer: Observer
    windows: Windows
    speed: float = 1
    on_forecast: Callable[[Forecast], None] | None = None
    """Receives the forecast, after the baseline and before the fault."""
    in_maintenance: Callable[[Views], Collection[str]] = lambda views: ()
    """Returns the hosts in maintenance. The cloud may not survive a fault while there is one."""
    connections: Connections = "fresh"
    """How the APIs' clients connect."""
    requested: Collection[str] = ()
    """Names of opt-in probes."""
    focus: str | None = None
    undo: Callable[[], None] = lambda: None
    """Undoes leftovers of other faults."""
    pace: Callable[[], float] = lambda: 1
    """The hosts' current relative CPU speed."""
    neighbours: Callable[[Callable[[str], None], Path], AbstractContextManager[None]] = lambda note, file: nullcontext()
    """Monitors CPU contention: adds notes, and records the usage in the file."""
    on_target: Callable[[Sequence[str], Path], None] = lambda names, folder: None
    """Receives the target hosts and the evidence folder."""
    workload: Callable[[Path], AbstractContextManager[WorkloadRun | None]] = lambda folder: nullcontext()
    alerts: AlertAudit | None = None

    def __call__(self) -> Report:
        # Check before healing, which would power on a host that an operator has powered off.
        seen = self.look()
        if self.target != NO_TARGET and (aside := sorted(self.in_maintenance(seen))):
            away = f"{', '.join(aside)} {'are' if len(aside) > 1 else 'is'} in maintenance"
            raise DrillError(
                f"drill not started: {away}", f"nines maintain {aside[0]} --done", code="DRILL-HOST-IN-MAINTENANCE"
            )
        every = probes_of(self.cloud, self.requested)
        notes: list[str] = []
        since = time.time()
        with ExitStack() as healed, always_healed(self._heal):
            self.undo()
            self._heal()
            began = time.monotonic()
            limit = self.windows.healthy * timeout_factor()
            views, problems = await_healthy(self.cloud, self.look, self._emit, limit=limit, pace=self.pace, seen=seen)
            if problems:
                raise DrillError(
                    f"drill not started: not healthy after {time.monotonic() - began:.0f} s: {'; '.join(problems)}",
                    "see nines status; nines up repairs the cloud",
                    code="DRILL-CLOUD-UNHEALTHY",
                )
            if not all(view.whole for view in views.values()):
                # Finding leaders, and what is lost with them, needs facts from every host.
                views = self.look()
            names = () if self.target == NO_TARGET else resolve(self.target, views, self.cloud)
            if self.fault.injures and not names:
                raise DrillError(
                    f"{self.fault.name} needs a target", "name vip, writer or a host", code="TARGET-MISSING"
                )
            hosts = [self.fleet[name] for name in names]
            fault = self.equip(self.fault, names, views)
            fault.possible(hosts)
            lost = lost_parts(fault, names, views, self.cloud)
            results = self.results()
            self.on_target(names, results.folder)
            self._emit("start", "drill", f"{fault.name} of {', '.join(names) or 'nothing'}: {results.folder}")
            assigned, skipped = assign_hosts(every, self.cloud, self.fleet, names, self.speed)
            notes += skipped
            everywhere = not assigned and len(names) == len(self.cloud.hosts)
            targeted = targeted_writer.assign(every, self.cloud, self.fleet) if everywhere else None
            remote = {assignment.probe.name for assignment in assigned}
            api = self._api(every, notes)
            probes = [each for each in every if not isinstance(each, HostProbe) or each.name in remote]
            probes, older = supported_by_guest(api, probes)
            notes += older
            check_focus(self.focus, probes, notes)
            leftovers = Leftovers(
                probes=probes,
                api=self.api,
                members=[self.fleet[host.name] for host in database.hosts(self.cloud)],
                client=next((each.host for each in (*assigned, targeted) if each), None),
                guests=possible(self.cloud),
                note=lambda stage, text: self._emit("note", stage, text),
            )
            leftovers.clear()
            healed.callback(leftovers.remove_guests, notes.append)
            workload = healed.enter_context(self.workload(results.folder))
            letters = classes(fault, names, self.cloud)
            own = in_force(self.cloud)
            guests = guests_per_host(self.cloud)
            beats = tuple(beat_of(each, self.speed, self.focus, budget(letters, each.columns, own)) for each in probes)
            assigned = [replace(each, beat=beats[probes.index(each.probe)]) for each in assigned]
            here = tuple(beat for beat in beats if beat.probe not in remote)
            plan = Plan(api=api, beats=here, samples=results.samples, connections=self.connections)
            failover = max([bound(self.cloud.timers, lost, probe, 0, guests) for probe in probes], default=0)

            def on_forecast(baseline: Sequence[Sample]) -> None:
                if self.on_forecast:
                    self.on_forecast(forecast(self.cloud, fault, names, lost, probes, baseline))

            def evaluate(samples: Sequence[Sample], marks: Marks) -> tuple[ProbeReport, ...]:
                return tuple(
                    probe_report(
                        probe,
                        [sample for sample in samples if sample.probe == probe.name],
                        marks,
                        letters,
                        self.cloud.timers,
                        affecting(lost, fault, probe, self.cloud),
                        beat.interval_s,
                        fault.bounded and not fault.blocks,
                        budgets=own,
                        guests=guests,
                        deadline_s=beat.deadline_s,
                        focus=self.focus,
                    )
                    for probe, beat in zip(probes, beats, strict=True)
                )

            with (
                self.neighbours(notes.append, results.cores),
                targeted_writer.writing(targeted, results.folder) as written,
                ProbeFleet(plan, assigned) as probing,
            ):
                sequence = FaultSequence(
                    cloud=self.cloud,
                    fleet=self.fleet,
                    fault=fault,
                    hosts=hosts,
                    phases=Phases(probing=probing, beats=beats, windows=self.windows, emit=self._emit),
                    results=results,
                    windows=self.windows,
                    look=self.look,
                    check_health=self.check_health,
                    pace=self.pace,
                    heal=self._heal,
                    observer=self.observer,
                    emit=self._emit,
                    alerts=self.alerts,
                    evaluate=evaluate,
                )
                marks, audits = sequence.run(failover, on_forecast, workload)
                t0, noise, books = probing.t0, probing.stop(), probing.books
            if workload and not workload.options.before_heal:
                audits += workload.audit()
        notes += sequence.notes
        samples = sampled.read(results.samples)
        # A restore returns to the backup that the injection begins with.
        durable = [sample for sample in samples if sample.end < marks.inject] if fault.loses_data else samples
        acknowledged = {
            probe.name: tuple(
                it.ack for it in (durable if probe.rows else samples) if it.ack and it.probe == probe.name
            )
            for probe in probes
            if probe.writes
        }
        with ThreadPoolExecutor(1) as pool:
            inspection = pool.submit(self.look)
            trips = round_trips(self.verify())
        self._emit("start", "audits")
        seen = inspection.result()
        if not all(view.whole for view in seen.values()):
            # On busy CPUs the concurrent round trips can make an inspection time out.
            seen = self.look()
        evidence = Evidence(self.cloud, self.fleet, seen, acknowledged, self.api, (*books, *written), since)
        audits = [*audit_all(evidence, self.look), *audits, trips]
        if fault.fences_nothing:
            audits.append(fences.verdict(self.cloud, self.fleet))
        if self.alerts:
            audits.append(self.alerts.verdict(harmless=not fault.injures))
        if fault.blocks and stops_storage(self.cloud, names):
            if everywhere:
                notes.append("blocked-and-resumed skipped: no client is left to write during the fault")
            elif "copies" in lost:
                stores = {probe.name for probe in probes if probe.all_copies}
                audits.append(standstill([one for one in samples if one.probe in stores], marks))
            else:
                notes.append("blocked-and-resumed skipped: not every block has a replica on these hosts")
        self._emit("done", "audits", ", ".join(f"{audit.name} {audit.verdict}" for audit in audits))
        try:
            leftovers.remove()
        except DrillError as error:
            notes.append(f"{error.message}; the next drill removes them")
        timers, probe_reports = self.cloud.timers, evaluate(samples, marks)
        stall_limit = min(beat.deadline_s for beat in beats) / 2
        # Unless the fault silences a host, a response may come at any time.
        floors = {probe.name: floor(timers, lost, probe) if fault.silences else 0.0 for probe in probes}
        report = Report(
            drill=fault.name,
            letter=fault.letter,
            target=self.target,
            hosts=names,
            fidelity=self.cloud.fidelity,
            connections=self.connections,
            probes=probe_reports,
            audits=tuple(audits),
            noise=noise,
            void=tuple(void_reasons(probe_reports, samples, noise, stall_limit, marks, floors)),
            notes=tuple(notes),
            marks=marks,
            t0=t0,
            results=str(results.folder),
            letters=tuple(sorted(letters)),
            focus=self.focus,
        )
        results.write_report(report.as_json())
        return report

    def _heal(self) -> None:
        """Heal every host, which also covers leftovers of an earlier run and hosts that were fenced meanwhile."""
        self.fault.heal([self.fleet[host.name] for host in self.cloud.hosts])

    def _api(self, probes: Sequence[Probe], notes: list[str]) -> Api:
        """The API description, extended by the demo guest if one runs. Raises DrillError if a probe needs the demo."""
        api, guest = self.api, self.guest()
        if guest is None:
            if need_demo := [probe.name for probe in probes if probe.creates_resources]:
                raise DrillError(
                    f"the demo is not running, but needed by {', '.join(need_demo)}",
                    "nines demo",
                    code="DRILL-NEEDS-DEMO",
                )
            if self.cloud.having("compute"):
                notes.append("no guest was probed: nines demo starts one")
            return api
        endpoints = {**api.endpoints, **guest.endpoints}
        return replace(api, endpoints=endpoints, guest=guest.server, guest_fixed=guest.fixed)

    def _emit(self, kind: Any, stage: str, text: str = "", seconds: float | None = None) -> None:
        self.observer(Event(kind, stage, text, seconds=seconds))
