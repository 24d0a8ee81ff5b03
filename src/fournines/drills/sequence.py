"""The part of a drill that runs under probe load: baseline, fault, heal, recovery and fail-back."""

from __future__ import annotations

import time
from collections import Counter
from collections.abc import Callable, Collection, Sequence
from dataclasses import dataclass, field

from fournines.clients.prober.samples import Sample
from fournines.drills import minority
from fournines.drills.alerts import AlertAudit
from fournines.drills.audits import Verdict
from fournines.drills.faults import Fault, booted
from fournines.drills.healthy import await_healthy
from fournines.drills.late_fences import LateFences, rebooted
from fournines.drills.phases import PROGRESS_EVERY_S, Phases
from fournines.drills.report import Marks, ProbeReport
from fournines.drills.report_text import so_far
from fournines.drills.results import Results
from fournines.drills.windows import Windows
from fournines.drills.workload import WorkloadRun
from fournines.errors import DrillError
from fournines.events import Observer
from fournines.hosts import Fleet, Host
from fournines.model.cloud import Cloud
from fournines.ops.facts import Views
from fournines.parallel import parallel

QUORUM_S = 600.0
"""Time allowed for recovery after a loss of quorum (fault class X)."""


@dataclass(kw_only=True)
class FaultSequence:
    """The fields without a description are those of `drill.Run`."""

    cloud: Cloud
    fleet: Fleet
    fault: Fault
    hosts: list[Host]
    """The fault's targets."""
    phases: Phases
    results: Results
    windows: Windows
    look: Callable[[], Views]
    check_health: Callable[[Collection[str]], Views] | None
    pace: Callable[[], float]
    heal: Callable[[], None]
    observer: Observer
    emit: Callable[..., None]
    alerts: AlertAudit | None = None
    evaluate: Callable[[Sequence[Sample], Marks], Sequence[ProbeReport]] = lambda samples, marks: ()
    """The probes' results from these samples."""
    notes: list[str] = field(default_factory=list[str])
    """For the report."""

    @property
    def names(self) -> list[str]:
        return [host.name for host in self.hosts]

    def run(
        self, failover: float, on_forecast: Callable[[Sequence[Sample]], None], workload: WorkloadRun | None
    ) -> tuple[Marks, list[Verdict]]:
        """`failover`: the longest outage that the timers allow, in seconds."""
        fault, hosts, names, results = self.fault, self.hosts, self.names, self.results
        since = self._baseline(on_forecast)
        if workload:
            workload.start()
        self.emit("start", "fault", f"{fault.name} of {', '.join(names) or 'nothing'}")
        inject = results.done("inject", fault=fault.name, hosts=names)
        fault.inject(hosts)
        injected = results.done("injected", fault=fault.name, hosts=names)
        self.emit("done", "fault", seconds=injected - inject)
        split_brain = self._hold(injected, failover)
        if fault.injures and not fault.blocks:
            # A host's return can take minutes more.
            now = time.monotonic()
            for line in so_far(self.evaluate(self.phases.seen, Marks(inject, injected, now, now, since))):
                self.emit("note", "outage", line)
        if workload:
            workload.members.stop()
        if self.alerts:
            self.alerts.hold(inject)
        early = workload.audit() if workload and workload.options.before_heal else []
        self.notes += [
            f"{name} was rebooted by its fence before the heal: its return counts as failover, not as recovery"
            for name in rebooted(fault, hosts)
        ]
        self.emit("start", "heal")
        parallel(booted, hosts)
        heal = results.done("heal", fault=fault.name, hosts=names)
        fault.recover(self.observer)
        self.heal()
        parallel(booted, hosts)
        healed = results.done("healed", fault=fault.name, hosts=names)
        self.emit("done", "heal", seconds=healed - heal)
        recovered = self._recovery(healed)
        marks = Marks(inject, injected, heal, results.done("stop"), since)
        return marks, [recovered, *split_brain.verdicts(), *early]

    def _baseline(self, on_forecast: Callable[[Sequence[Sample]], None]) -> float:
        """Returns when the clean baseline began. Raises DrillError."""
        phases = self.phases
        since = phases.baseline(clean=self.fault.injures)
        if before := len(phases.bad()) - len(phases.bad(since)):
            self.notes.append(
                f"the baseline restarted after {before} bad requests, {since - phases.probing.t0:.0f} s late"
            )
        on_forecast(phases.seen)
        if self.fault.injures and (bad := phases.bad(since)):
            last = bad[-1]
            counts = Counter(one.error for one in bad)
            kinds = ", ".join(f"{kind} {count}" for kind, count in counts.most_common())
            hint = "; on a busy machine, lower the load with --speed 0.5" if {*counts} == {"deadline"} else ""
            raise DrillError(
                f"the baseline is not clean: {len(bad)} of {len(phases.seen)} requests were bad ({kinds}), "
                f"such as {last.probe}: {last.error} {last.detail or ''}".rstrip(),
                f"see {self.results.samples}{hint}",
                code="DRILL-BASELINE-NOT-CLEAN",
            )
        return since

    def _hold(self, injected: float, failover: float) -> minority.Watch:
        trials = minority.trials(*minority.cut_by(self.fault, self.names), self.cloud)
        with minority.Watch(trials, self.fleet) as split_brain:
            if self.fault.blocks:
                self.phases.wait("standstill", self.windows.blocked, injected, all_probes=False)
            elif not self.phases.steady(injected, failover):
                # `fournines.report` recognises this note by its first three words.
                self.notes.append(
                    f"not served for {self.windows.steady:g} s continuously"
                    f" within {self.phases.steady_timeout(failover):g} s of the fault"
                )
            while waiting := split_brain.pending():
                self.phases.follow()
                self.emit("wait", "minority", ", ".join(f"{service} on {host}" for service, host in waiting))
                time.sleep(PROGRESS_EVERY_S)
        return split_brain

    def _recovery(self, healed: float) -> Verdict:
        phases = self.phases
        limit = max(self.windows.healthy, QUORUM_S if self.fault.letter == "X" else 0)
        if self.cloud.fidelity != "container":
            limit = max(limit, self.cloud.timers.member_start)

        late = LateFences(self.hosts)

        def follow() -> None:
            phases.follow()
            self.notes.extend(
                f"{name} was fenced late, while rejoining, and powered on again" for name in late.power_on_due()
            )

        _, problems = await_healthy(
            self.cloud,
            self.look,
            self.emit,
            stage="recovery",
            limit=limit,
            pace=self.pace,
            follow=follow,
            check_health=self.check_health,
            suspects=self.names,
        )
        took = self.results.done("healthy" if not problems else "not healthy") - healed
        phases.wait("fail-back", self.windows.failback, time.monotonic())
        if problems:
            recovered = Verdict("recovered", "fail", f"not healthy {took:.0f} s after healing: {'; '.join(problems)}")
        elif phases.still_failing(healed, limit) and (out := phases.still_failing(healed, limit / self.pace())):
            seen = f"every service healthy {took:.1f} s after healing, but probes still fail: {', '.join(out)}"
            recovered = Verdict("recovered", "fail", seen)
        else:
            recovered = Verdict("recovered", "ok", f"every service healthy {took:.1f} s after healing")
        return recovered
