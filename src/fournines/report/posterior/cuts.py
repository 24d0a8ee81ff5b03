"""Finds the drills that took down all parts of a minimal cut set at once. Without one, its effect is assumed.

Silencing a host also takes down its daemons, and a drill covers every subset of what it took down. Hosts with the same
roles are interchangeable; such drills are listed separately, in `alike`.
"""

from __future__ import annotations

from collections.abc import Iterable, Iterator, Mapping, Sequence
from dataclasses import dataclass
from itertools import islice, permutations
from typing import Any

from fournines.report.posterior.figure import rounded
from fournines.report.posterior.model import Cut, Design
from fournines.report.posterior.trial import Trial

MAX_ORDER = 2
"""Larger cut sets are not listed."""
PER_SERVICE = 20
"""Only this many of each service's most likely cut sets are considered."""
MAX_PERMUTATIONS = 5040
"""Limits the mappings tried from a cut set's hosts to a drill's hosts."""

Roles = Mapping[str, frozenset[str]]


@dataclass(frozen=True, slots=True)
class Covered:
    """One minimal cut set and the drills that cover it."""

    parts: tuple[str, ...]
    probability: float
    services: tuple[str, ...]
    """The user-visible services that the cut set takes down."""
    drills: tuple[str, ...]
    """Drills that took down these same parts, those with the fewest hosts first."""
    alike: tuple[str, ...]
    """Drills that took down equivalent parts on other hosts with the same roles."""

    @property
    def assumed(self) -> bool:
        return not self.drills and not self.alike

    def as_json(self) -> Mapping[str, Any]:
        return {
            "parts": list(self.parts),
            "probability": rounded(self.probability),
            "services": list(self.services),
            "drills": list(self.drills),
            "alike": list(self.alike),
            "assumed": self.assumed,
        }


def covered(design: Design, trials: Iterable[Trial]) -> Sequence[Covered]:
    """Most likely first. Only drills with a known result count."""
    known = sorted(
        (trial for trial in trials if trial.recovered is not None and trial.fault.hosts),
        key=lambda trial: (len(trial.fault.hosts), trial.drill),
    )
    services: dict[tuple[str, ...], list[str]] = {}
    cuts: dict[tuple[str, ...], Cut] = {}
    for model in design.models:
        for cut in model.cuts[:PER_SERVICE]:
            if len(cut.parts) <= MAX_ORDER:
                cuts.setdefault(cut.parts, cut)
                services.setdefault(cut.parts, []).append(model.name)
    found = [_covered(cut, tuple(services[parts]), known, design.roles) for parts, cut in cuts.items()]
    return sorted(found, key=lambda each: (-each.probability, each.parts))


def _covered(cut: Cut, services: tuple[str, ...], trials: Sequence[Trial], roles: Roles) -> Covered:
    exact = [trial.drill for trial in trials if cut.drillable and takes_down(trial, cut.hosts, cut.daemons)]
    alike = [
        trial.drill
        for trial in trials
        if cut.drillable
        and trial.drill not in exact
        and any(takes_down(trial, *mapped) for mapped in _equivalents(cut, trial, roles))
    ]
    return Covered(cut.parts, cut.probability, services, tuple(exact), tuple(alike))


def takes_down(trial: Trial, hosts: frozenset[str], daemons: frozenset[tuple[str, str]]) -> bool:
    """Whether the drill took down all of these hosts and daemons. False if both sets are empty."""
    fault = trial.fault
    silent = set(fault.hosts) if fault.silences else set[str]()
    stopped = {(fault.stops, host) for host in fault.hosts} if fault.stops else set[tuple[str, str]]()
    gone = all(host in silent or (service, host) in stopped for service, host in daemons)
    return bool(hosts or daemons) and hosts <= silent and gone


def _equivalents(cut: Cut, trial: Trial, roles: Roles) -> Iterator[tuple[frozenset[str], frozenset[tuple[str, str]]]]:
    """The cut set under each mapping of its hosts to hosts of the drill with the same roles."""
    own = sorted({*cut.hosts, *(host for _, host in cut.daemons)})
    for others in islice(permutations(sorted(trial.fault.hosts), len(own)), MAX_PERMUTATIONS):
        if all(roles.get(a) == roles.get(b) for a, b in zip(own, others, strict=True)):
            mapping = dict(zip(own, others, strict=True))
            yield (
                frozenset(mapping[host] for host in cut.hosts),
                frozenset((service, mapping[host]) for service, host in cut.daemons),
            )
