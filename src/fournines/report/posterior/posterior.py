"""Combines all statistics of a campaign."""

from __future__ import annotations

from collections.abc import Iterable, Mapping
from dataclasses import dataclass
from typing import Any

from fournines.design.predict.rates import Rate
from fournines.report.posterior.classes import Drilled, drilled
from fournines.report.posterior.cuts import Covered, covered
from fournines.report.posterior.event_rates import Counted, EventRate, event_rate
from fournines.report.posterior.model import Design
from fournines.report.posterior.observation import Observation
from fournines.report.posterior.services import Service, Worlds, service
from fournines.report.posterior.takeovers import evidence_for
from fournines.report.posterior.trial import Tally, Trial, trials

WORLDS = 1000


@dataclass(frozen=True, slots=True)
class Posterior:
    """The estimates for one cloud in one configuration."""

    cloud: str
    configuration: str
    fidelity: str
    """The fidelity of the drills behind `services`; empty without drills."""
    connections: str
    """Their connection mode; empty without drills."""
    tally: Tally
    """Excludes null drills."""
    unknown: tuple[tuple[str, str], ...]
    """(drill, reason) for each drill with an unknown result."""
    classes: tuple[Drilled, ...]
    """Includes all configurations, fidelities and connection modes."""
    rates: tuple[EventRate, ...]
    services: tuple[Service, ...]
    cuts: tuple[Covered, ...]
    worlds: int
    seed: int

    def as_json(self) -> Mapping[str, Any]:
        """Deterministic. The probabilities are conditional on the model's assumptions."""
        return {
            "cloud": self.cloud,
            "configuration": self.configuration,
            "fidelity": self.fidelity,
            "connections": self.connections,
            "worlds": self.worlds,
            "seed": self.seed,
            "drills": {"worked": self.tally.worked, "failed": self.tally.failed, "unknown": self.tally.unknown},
            "unknown": [{"drill": drill, "why": why} for drill, why in self.unknown],
            "services": [each.as_json() for each in self.services],
            "classes": [each.as_json() for each in self.classes],
            "rates": [each.as_json() for each in self.rates],
            "cut_sets": [each.as_json() for each in self.cuts],
        }


def posterior(
    observations: Iterable[Observation],
    design: Design,
    rates: Mapping[str, Rate],
    counted: Mapping[str, Counted] | None = None,
    *,
    configuration: str | None = None,
    worlds: int = WORLDS,
    seed: int = 0,
) -> Posterior:
    """Takes a few seconds for a cloud with all services.

    `rates` comes from `fournines.design.predict.rates.rates`. `counted` maps a kind of part to its observed failures.
    Service figures use only the drills of `configuration` (default: that of the last drill) that have the fidelity and
    connection mode of the last of them.
    """
    found = list(observations)
    drills = trials(found)
    counts = counted or {}
    known = {
        kind: event_rate(rate, counts.get(kind))
        for kind, rate in rates.items()
        if rate.counted and kind not in ("failover", "bmc")
    }
    comparable = _comparable(drills, configuration)
    takeovers = {each.key: each for model in design.models for each in model.takeovers}
    drawn = Worlds(
        {kind: rate.factors(worlds, seed) for kind, rate in known.items()},
        {key: evidence_for(each, comparable) for key, each in takeovers.items()},
        design.failover,
        worlds,
        seed,
    )
    bases = {kind: rate.basis for kind, rate in known.items()}
    return Posterior(
        cloud=design.cloud,
        configuration=comparable[-1].of.configuration if comparable else configuration or "",
        fidelity=comparable[-1].of.fidelity if comparable else "",
        connections=comparable[-1].of.connections if comparable else "",
        tally=Tally.of(trial for trial in drills if trial.fault.letter != "-"),
        unknown=tuple((trial.drill, trial.why) for trial in drills if trial.recovered is None),
        classes=tuple(drilled(drills, seed)),
        rates=tuple(known.values()),
        services=tuple(service(model, drawn, bases) for model in design.models),
        cuts=tuple(covered(design, comparable)),
        worlds=worlds,
        seed=seed,
    )


def _comparable(drills: Iterable[Trial], configuration: str | None) -> list[Trial]:
    """The trials of one configuration, fidelity and connection mode."""
    of = [trial for trial in drills if configuration in (None, trial.of.configuration)]
    if not of:
        return []

    def conditions(trial: Trial) -> tuple[str, str, str]:
        return trial.of.configuration, trial.of.fidelity, trial.of.connections

    return [trial for trial in of if conditions(trial) == conditions(of[-1])]
