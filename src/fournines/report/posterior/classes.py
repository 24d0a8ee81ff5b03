"""Coverage and recovery times for each class of drills."""

from __future__ import annotations

from collections.abc import Iterable, Mapping, Sequence
from dataclasses import dataclass
from typing import Any

from fournines.design.faulttree.coverage import Coverage, coverage
from fournines.report.posterior.figure import Figure
from fournines.report.posterior.observation import Class
from fournines.report.posterior.recovery import Recovery, recoveries
from fournines.report.posterior.trial import Tally, Trial, by_class

NULL_CLASS = "-"
"""The class of the null fault, which has nothing to recover from."""


@dataclass(frozen=True, slots=True)
class Drilled:
    """The statistics of one class."""

    of: Class
    letter: str
    tally: Tally
    recoveries: tuple[Recovery, ...]

    @property
    def coverage(self) -> Coverage | None:
        """The probability of unattended recovery: exactly Beta(1/2 + worked, 1/2 + failed), ignoring unknown results.
        None for the null fault."""
        return None if self.letter == NULL_CLASS else coverage(self.tally.known, self.tally.failed)

    def as_json(self) -> Mapping[str, Any]:
        found = self.coverage
        return {
            "fault": self.of.fault,
            "letter": self.letter,
            "roles": list(self.of.roles),
            "configuration": self.of.configuration,
            "fidelity": self.of.fidelity,
            "connections": self.of.connections,
            "worked": self.tally.worked,
            "failed": self.tally.failed,
            "unknown": self.tally.unknown,
            "coverage": None if found is None else Figure(found.mean, found.low, found.high).as_json(),
            "recoveries": [each.as_json() for each in self.recoveries],
        }


def drilled(trials: Iterable[Trial], seed: int) -> Sequence[Drilled]:
    """Sorted by class."""
    return [
        Drilled(of, found[0].fault.letter, Tally.of(found), tuple(recoveries(of, found, seed)))
        for of, found in by_class(trials).items()
    ]
