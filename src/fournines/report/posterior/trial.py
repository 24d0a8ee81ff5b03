"""Groups observations into trials. A drill is one trial, since all its probes observe the same failover."""

from __future__ import annotations

from collections.abc import Iterable, Sequence
from dataclasses import dataclass

from fournines.model.columns import Column
from fournines.report.posterior.observation import Class, Observation


@dataclass(frozen=True, slots=True)
class Trial:
    """The observations of one drill, at least one."""

    observations: tuple[Observation, ...]

    @property
    def drill(self) -> str:
        return self.observations[0].drill

    @property
    def of(self) -> Class:
        return self.observations[0].of

    @property
    def fault(self) -> Observation:
        """Any observation, for the fields that all share: the fault and its hosts."""
        return self.observations[0]

    @property
    def recovered(self) -> bool | None:
        """False if any probe's service did not recover; else None if any result is unknown."""
        results = {each.recovered for each in self.observations}
        return False if False in results else None if None in results else True

    @property
    def why(self) -> str:
        """The reasons of the observations that determine `recovered`."""
        return "; ".join(
            dict.fromkeys(each.why for each in self.observations if each.recovered is self.recovered and each.why)
        )

    def in_column(self, column: Column) -> tuple[Observation, ...]:
        return tuple(each for each in self.observations if each.column == column)


@dataclass(frozen=True, slots=True)
class Tally:
    """Counts of trials by result."""

    worked: int
    failed: int
    unknown: int

    @classmethod
    def of(cls, trials: Iterable[Trial]) -> Tally:
        results = [trial.recovered for trial in trials]
        return cls(results.count(True), results.count(False), results.count(None))

    @property
    def known(self) -> int:
        return self.worked + self.failed


def trials(observations: Iterable[Observation]) -> Sequence[Trial]:
    """Sorted by drill name."""
    found: dict[str, list[Observation]] = {}
    for each in observations:
        found.setdefault(each.drill, []).append(each)
    return [Trial(tuple(found[name])) for name in sorted(found)]


def by_class(found: Iterable[Trial]) -> dict[Class, list[Trial]]:
    """Sorted by class."""
    grouped: dict[Class, list[Trial]] = {}
    for trial in found:
        grouped.setdefault(trial.of, []).append(trial)
    return dict(sorted(grouped.items()))
