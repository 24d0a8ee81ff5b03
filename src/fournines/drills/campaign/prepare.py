"""A real cloud under a campaign: what is written down before the first drill, and what the drills work with."""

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
from fournines.deploy.gather import look
from fournines.deploy.inspect import inspect
from fournines.deploy.journal import journaled
from fournines.drills.campaign.choice import SPEEDS, Choice, Planned
from fournines.drills.campaign.folder import DrillFolder, Folder
from fournines.drills.campaign.kinds import Kind, kinds, letters
from fournines.drills.campaign.outcome import Outcome
from fournines.drills.campaign.provenance import configuration, predicted, versions
from fournines.drills.campaign.run import Asked, Campaign, tidy
from fournines.drills.drill import drill
from fournines.drills.faults import Fault, catalogue, named
from fournines.drills.healthy import await_healthy
from fournines.drills.request_rate import RecentRates, default_rate, now
from fournines.drills.targets import LEADERS, NO_TARGET, means, resolve
from fournines.drills.windows import Windows
from fournines.errors import DrillError, LockedError
from fournines.events import Event, Observer
from fournines.hosts import Fleet
from fournines.model.cloud import Cloud
from fournines.ops.facts import Views
from fournines.ops.maintain import in_maintenance
from fournines.state import State

_HELD_S, _ASK_S = 3600.0, 5.0
"""Somebody who applies a change between two drills takes minutes, and shall not end the campaign."""


@dataclass(frozen=True, slots=True)
class Site:
    """The cloud, as campaigns reach it."""

    cloud: Cloud
    fleet: Fleet
    state: State
    observer: Observer
    lately: RecentRates = field(default_factory=lambda: RecentRates(least=min(SPEEDS)))

    def begin(
        self,
        spec: str,
        asked: Asked,
        seed: int,
        faults: Sequence[str],
        double: bool,
        connections: Connections = "fresh",
        requested: Sequence[str] = (),
        classes: Sequence[str] = (),
    ) -> Folder:
        """Look at the whole cloud and write down what a new campaign stands on. `spec`: the cloud file's text.
        `faults`: none is all. `double`: some drills are of two faults. `connections`: of the clients of all drills.
        `requested`: names of probes that are made on request alone. `classes`: letters of the only classes, which then
        take turns.

        Raises DrillError (no such fault, class or probe, none is possible, the cloud is not healthy), HostError,
        LockedError.
        """
        probes_of(self.cloud, requested)
        chosen = [named(name) for name in dict.fromkeys(faults)] if faults else list(catalogue().values())
        wanted = letters(classes)
        with self.state.lock("prove"):
            if left := Folder.unended(self.state.results):
                with left.held():
                    tidy(left, self.heal)
            views = self._await_healthy()
            self._tell("start", "look", "what the cloud is made of, and which faults its hosts can suffer")
            stages = deploy.stages(self.cloud, self.state.vault())
            looked = look(stages, self.fleet)
            found, left_out = kinds(self.cloud, chosen, partial(self._able, views), wanted)
            why = "; ".join(dict.fromkeys(f"{each.fault}: {each.why}" for each in left_out))
            if lacking := [letter for letter in wanted if letter not in {kind.letter for kind in found}]:
                what = f"nothing of class {', '.join(lacking)} can be drilled here"
                raise DrillError(f"{what}: {why}" if why else what, "leave it out of --classes, or name other --faults")
            if not found:
                raise DrillError(f"nothing can be drilled here: {why}")
            self._tell("done", "look")
        self._tell("start", "predict")
        about = {
            "cloud": self.cloud.name,
            "fidelity": self.cloud.fidelity,
            "connections": connections,
            "sla": self.cloud.sla,
            "seed": seed,
            "double": double,
            "classes": wanted,
            "probes": [*requested],
            "asked": {"drills": asked.drills, "seconds": asked.seconds, "faults": [each.name for each in chosen]},
            "kinds": [each.as_json() for each in found],
            "not_possible": [each.as_json() for each in left_out],
            "configuration": configuration(stages),
            "nines": __version__,
            "versions": versions(looked),
            "spec": spec,
            "predicted": predicted(self.cloud),
        }
        self._tell("done", "predict")
        return Folder.new(self.state.results, about)

    def resume(self) -> Folder:
        """The newest campaign that has not ended. Raises DrillError when there is none, or when it is of another
        configuration than the cloud has now; LockedError."""
        folder = Folder.unended(self.state.results)
        if folder is None:
            raise DrillError(f"no campaign of {self.cloud.name} waits to be resumed", "begin one without --resume")
        with self.state.lock("prove"):
            now = configuration(deploy.stages(self.cloud, self.state.vault()))
        if now != folder.about["configuration"]:
            raise DrillError(
                f"{folder.path.name} was begun with another configuration than the cloud has now",
                "begin another one: results of two configurations do not add up",
            )
        return folder

    def campaign(
        self, folder: Folder, tell: Callable[[Outcome], None], changed: Callable[[], bool] = lambda: False
    ) -> Campaign:
        """What goes on in that folder."""
        about = folder.about
        found = [Kind.parse(each) for each in about["kinds"]]
        by_class = bool(about.get("classes"))
        return Campaign(
            folder=folder,
            choice=Choice(about["seed"], found, self.cloud.timers, about.get("double", False), by_class),
            asked=Asked(about["asked"]["drills"], about["asked"]["seconds"]),
            drill=partial(self._drill, folder.connections, about.get("probes", ()), changed),
            heal=self._heal_locked,
            tell=tell,
            rest=self._rest,
            changed=changed,
        )

    def heal(self, fault: str, target: str) -> None:
        """On every host. The caller holds the cloud's lock. Raises HostError."""
        self._tell("start", "heal", fault)
        named(fault).aimed(target).heal([self.fleet[host.name] for host in self.cloud.hosts])
        self._tell("done", "heal", fault)

    def _heal_locked(self, fault: str, target: str) -> None:
        with self.state.lock("prove"):
            self.heal(fault, target)

    def _drill(
        self,
        connections: Connections,
        requested: Sequence[str],
        changed: Callable[[], bool],
        planned: Planned,
        folder: DrillFolder,
    ) -> None:
        fault = named(planned.fault)

        def make() -> None:
            drill(
                self.cloud,
                self.fleet,
                self.state,
                fault,
                planned.target,
                observer,
                planned.windows,
                min(planned.speed, self.lately.share(default_rate(self.cloud))),
                folder.results,
                folder.foretell,
                lambda views: in_maintenance(self.cloud, views),
                connections,
                requested,
            )

        with journaled(self.observer, folder.path / "events.jsonl") as observer:
            self._when_free(make, changed)

    def _when_free(self, do: Callable[[], None], changed: Callable[[], bool]) -> None:
        """Once no other run of nines holds the cloud. Raises LockedError when that takes longer than `_HELD_S`, and
        DrillError when the cloud file was changed meanwhile: it may have been applied."""
        until = time.monotonic() + _HELD_S
        while True:
            try:
                return do()
            except LockedError as error:
                if time.monotonic() >= until:
                    raise
                self._tell("wait", "cloud", error.message)
                time.sleep(_ASK_S)
                if changed():
                    raise DrillError("the cloud file was changed meanwhile") from None

    def _rest(self, seconds: float) -> None:
        self._tell("start", "rest", f"{seconds:.0f} s: the last drill said nothing of the cloud")
        time.sleep(seconds)
        self._tell("done", "rest")

    def _able(self, views: Views, fault: Fault, target: str) -> None:
        if target == NO_TARGET:
            return
        names: Sequence[str] = resolve(target, views, self.cloud)
        if target in LEADERS:
            # Whoever leads by then.
            names = [host.name for host in self.cloud.services[LEADERS[target].service].hosts]
        equipped = fault.aimed(target).equipped(means(self.cloud, self.fleet, self.state.vault(), views), names)
        equipped.possible([self.fleet[name] for name in names])

    def _await_healthy(self) -> Views:
        """What is seen when all is well. Raises DrillError when that takes longer than a drill waits."""
        began = time.monotonic()
        views, problems = await_healthy(
            self.cloud,
            lambda: inspect(self.cloud, self.fleet, observer=self.observer),
            self._tell,
            limit=Windows().healthy,
            pace=lambda: now(self.cloud),
        )
        if problems:
            raise DrillError(
                f"not healthy after {time.monotonic() - began:.0f} s, so no campaign is begun: {'; '.join(problems)}",
                "see nines status; nines up repairs",
            )
        return views

    def _tell(self, kind: Any, stage: str, text: str = "", seconds: float | None = None) -> None:
        self.observer(Event(kind, stage, text, seconds=seconds))
