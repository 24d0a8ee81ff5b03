"""Starts and resumes campaigns on a real cloud, and connects their drills to its hosts."""

from __future__ import annotations

import time
from collections.abc import Callable, Sequence
from dataclasses import dataclass, field
from functools import partial
from typing import Any

from fournines import __version__
from fournines.clients.prober.selection import probes_of
from fournines.clients.probes import Connections
from fournines.deploy import stages as deploy
from fournines.deploy.gather import gather
from fournines.deploy.inspect import inspect
from fournines.deploy.journal import journaled
from fournines.deploy.lock import cloud_lock
from fournines.drills.campaign.choice import SPEEDS, Choice, Planned
from fournines.drills.campaign.folder import DrillFolder, Folder
from fournines.drills.campaign.kinds import Kind, kinds, letters
from fournines.drills.campaign.outcome import Outcome
from fournines.drills.campaign.provenance import configuration, predicted, versions
from fournines.drills.campaign.run import Campaign, Limits, heal_killed
from fournines.drills.drill import drill
from fournines.drills.evidence import BrokenError
from fournines.drills.faults import Fault, catalogue, named
from fournines.drills.focus import check_focus
from fournines.drills.healthy import await_healthy
from fournines.drills.request_rate import RecentRates, default_rate, now
from fournines.drills.targets import LEADERS, NO_TARGET, means, resolve
from fournines.drills.windows import Windows
from fournines.drills.workload import Workload
from fournines.errors import DrillError, LockedError
from fournines.events import Event, Observer
from fournines.hosts import Fleet
from fournines.model.budgets import label
from fournines.model.cloud import Cloud
from fournines.ops.facts import Views
from fournines.ops.maintain import in_maintenance
from fournines.services.openstack.neutron.backend import counterpart
from fournines.state import State

_LOCK_WAIT_S, _LOCK_POLL_S = 3600.0, 5.0
"""A `nines apply` between two drills can take minutes, and must not end the campaign."""


@dataclass(frozen=True, slots=True)
class CampaignCloud:
    """The cloud that a campaign runs on."""

    cloud: Cloud
    fleet: Fleet
    state: State
    observer: Observer
    lately: RecentRates = field(default_factory=lambda: RecentRates(least=min(SPEEDS)))

    def begin(
        self,
        spec: str,
        limits: Limits,
        seed: int,
        faults: Sequence[str],
        double: bool,
        connections: Connections = "fresh",
        requested: Sequence[str] = (),
        classes: Sequence[str] = (),
        focus: str | None = None,
        workload: bool = False,
    ) -> Folder:
        """Inspect the cloud and create the folder of a new campaign.

        `spec` is the text of the cloud file. Empty `faults` means all. `double` adds a second fault to some drills.
        `requested` names optional probes. `classes` restricts the faults to these classes, which then alternate.

        Raises DrillError (unknown fault, class or probe; no possible fault; unhealthy cloud), HostError, LockedError.
        """
        check_focus(focus, probes_of(self.cloud, requested))
        harmless = [fault for fault in catalogue().values() if not fault.loses_data and not fault.on_request]
        chosen = [named(name) for name in dict.fromkeys(faults)] if faults else harmless
        wanted = letters(classes)
        with cloud_lock(self.cloud, self.state, self.fleet, "prove"):
            if previous := Folder.resumable(self.state.results):
                with previous.locked():
                    heal_killed(previous, self.heal)
            views = self._await_healthy()
            self._emit("start", "look", "package versions, and the faults that each host supports")
            stages = deploy.stages(self.cloud, self.state.vault())
            gathered = gather(stages, self.fleet)
            found, skipped = kinds(self.cloud, chosen, partial(self._check_target, views), wanted)
            why = "; ".join(dict.fromkeys(f"{each.fault}: {each.why}" for each in skipped))
            if lacking := [letter for letter in wanted if letter not in {kind.letter for kind in found}]:
                what = f"no fault of class {', '.join(map(label, lacking))} is possible on this cloud"
                raise DrillError(
                    f"{what}: {why}" if why else what,
                    "remove the class from --classes, or choose other --faults",
                    code="CAMPAIGN-NO-FAULTS",
                )
            if not found:
                raise DrillError(f"no fault is possible on this cloud: {why}", code="CAMPAIGN-NO-FAULTS")
            self._emit("done", "look")
        self._emit("start", "predict")
        header = {
            "cloud": self.cloud.name,
            "fidelity": self.cloud.fidelity,
            "connections": connections,
            "sla": self.cloud.sla,
            "seed": seed,
            "double": double,
            "classes": wanted,
            "probes": [*requested],
            "focus": focus,
            "workload": workload,
            "asked": {"drills": limits.drills, "seconds": limits.seconds, "faults": [each.name for each in chosen]},
            "kinds": [each.as_json() for each in found],
            "not_possible": [each.as_json() for each in skipped],
            "configuration": configuration(stages),
            "nines": __version__,
            "versions": versions(gathered),
            "spec": spec,
            "predicted": predicted(self.cloud),
        }
        self._emit("done", "predict")
        return Folder.new(self.state.results, header)

    def resume(self) -> Folder:
        """The newest campaign that has not ended.

        Raises DrillError if there is none or the configuration has changed since it started, and LockedError.
        """
        folder = Folder.resumable(self.state.results)
        if folder is None:
            raise DrillError(
                f"{self.cloud.name} has no campaign to resume",
                "start one without --resume",
                code="CAMPAIGN-NOT-RESUMABLE",
            )
        with cloud_lock(self.cloud, self.state, self.fleet, "prove"):
            now = configuration(deploy.stages(self.cloud, self.state.vault()))
        if now != folder.header.configuration:
            raise DrillError(
                f"the configuration has changed since campaign {folder.path.name} started",
                "start a new campaign: results of two configurations cannot be pooled",
                code="CAMPAIGN-CONFIG-CHANGED",
            )
        return folder

    def campaign(
        self, folder: Folder, on_outcome: Callable[[Outcome], None], changed: Callable[[], bool] = lambda: False
    ) -> Campaign:
        """The campaign that runs in this folder, with the options from its campaign.json. Raises BrokenError."""
        header = folder.header
        if header.seed is None or not header.kinds:
            raise BrokenError(f"{folder.path}: campaign.json lacks seed or kinds", code="EVIDENCE-INVALID")
        found = [Kind.parse(each) for each in header.kinds]
        seed = header.seed if header.workload else None
        return Campaign(
            folder=folder,
            choice=Choice(header.seed, found, self.cloud.timers, header.double, bool(header.classes)),
            limits=Limits(header.asked.drills, header.asked.seconds),
            drill=partial(
                self._drill, header.connections, header.probes, changed, focus=header.focus, workload_seed=seed
            ),
            heal=self._heal_locked,
            on_outcome=on_outcome,
            pause=self._pause,
            changed=changed,
        )

    def heal(self, fault: str, target: str) -> None:
        """Undo the fault on every host. The caller holds the cloud's lock. Raises HostError."""
        self._emit("start", "heal", fault)
        named(fault).aimed(target).heal([self.fleet[host.name] for host in self.cloud.hosts])
        self._emit("done", "heal", fault)

    def _heal_locked(self, fault: str, target: str) -> None:
        with cloud_lock(self.cloud, self.state, self.fleet, "prove"):
            self.heal(fault, target)

    def _drill(
        self,
        connections: Connections,
        requested: Sequence[str],
        changed: Callable[[], bool],
        planned: Planned,
        folder: DrillFolder,
        focus: str | None = None,
        workload_seed: int | None = None,
    ) -> None:
        fault = named(planned.fault)

        def run_drill() -> None:
            drill(
                self.cloud,
                self.fleet,
                self.state,
                fault,
                planned.target,
                observer,
                planned.windows,
                1 if focus else min(planned.speed, self.lately.share(default_rate(self.cloud))),
                folder.results,
                folder.record_forecast,
                lambda views: in_maintenance(self.cloud, views),
                connections,
                requested,
                focus,
                None if workload_seed is None else Workload(workload_seed + planned.number),
            )

        with journaled(self.observer, folder.path / "events.jsonl") as observer:
            self._when_unlocked(run_drill, changed)

    def _when_unlocked(self, do: Callable[[], None], changed: Callable[[], bool]) -> None:
        """Call `do` once the cloud's lock is free.

        Raises LockedError after `_LOCK_WAIT_S`, and DrillError if the cloud file changes meanwhile, since the lock's
        holder may have applied it.
        """
        until = time.monotonic() + _LOCK_WAIT_S
        while True:
            try:
                return do()
            except LockedError as error:
                if time.monotonic() >= until:
                    raise
                self._emit("wait", "cloud", error.message)
                time.sleep(_LOCK_POLL_S)
                if changed():
                    raise DrillError(
                        "the cloud file changed during the campaign", code="CAMPAIGN-CONFIG-CHANGED"
                    ) from None

    def _pause(self, seconds: float) -> None:
        self._emit("start", "rest", f"{seconds:.0f} s: the last drill was inconclusive")
        time.sleep(seconds)
        self._emit("done", "rest")

    def _check_target(self, views: Views, fault: Fault, target: str) -> None:
        if target == NO_TARGET:
            return
        names: Sequence[str] = resolve(target, views, self.cloud)
        if target in LEADERS:
            # Any member may be the leader by the time of the drill.
            names = [host.name for host in self.cloud.services[counterpart(self.cloud, LEADERS[target].service)].hosts]
        equipped = fault.aimed(target).equipped(means(self.cloud, self.fleet, self.state.vault(), views), names)
        equipped.possible([self.fleet[name] for name in names])

    def _await_healthy(self) -> Views:
        """The host views of a healthy cloud. Raises DrillError after the same timeout as a drill."""
        began = time.monotonic()
        views, problems = await_healthy(
            self.cloud,
            lambda: inspect(self.cloud, self.fleet, observer=self.observer, retry=False),
            self._emit,
            limit=Windows().healthy,
            pace=lambda: now(self.cloud),
        )
        if problems:
            raise DrillError(
                f"cannot start a campaign, unhealthy after {time.monotonic() - began:.0f} s: {'; '.join(problems)}",
                "see nines status; repair with nines up",
                code="CAMPAIGN-CLOUD-UNHEALTHY",
            )
        return views

    def _emit(self, kind: Any, stage: str, text: str = "", seconds: float | None = None) -> None:
        self.observer(Event(kind, stage, text, seconds=seconds))
