"""Failure and repair rates: the defaults in `rates.yaml`, and the cloud file's overrides."""

from __future__ import annotations

from collections.abc import Mapping
from dataclasses import dataclass, fields
from functools import cache
from importlib.resources import files
from typing import Any, Literal

from ruamel.yaml import YAML

from fournines.model.cloud import Cloud

YEAR_HOURS = 8760.0
OUTSIDE = ("site", "operator")
"""The kinds that are not the cloud's own: nothing in its design masks them."""
Figure = Literal["per_year", "coverage", "repair_hours", "beta"]


@dataclass(frozen=True, slots=True, kw_only=True)
class Rate:
    """The rates of one kind of part."""

    kind: str
    what: str
    per_year: float
    """Failures per year of one part."""
    repair_hours: float
    """Mean time to repair (MTTR) for failures that need an operator."""
    restart_seconds: float = 0.0
    """Mean time to recover for failures that recover automatically."""
    coverage: float = 0.0
    """Fraction of failures that recover automatically; for `failover`, the fraction of failovers that succeed."""
    beta: float = 0.0
    """Beta factor: the fraction of failures that hit a whole group at once."""
    counted: bool = True
    range: tuple[float, float]
    """Uncertainty range of `per_year`; for `failover`, of `coverage`. Equal bounds mean no known uncertainty."""
    repair_range: tuple[float, float] = (0, 0)
    """Uncertainty range of `repair_hours`."""
    beta_range: tuple[float, float] = (0, 0)
    """Uncertainty range of `beta`."""
    basis: str
    source: str
    date: str
    own: bool = False
    """Whether the cloud file overrides any of the values."""

    @property
    def down_hours(self) -> float:
        """Mean downtime per failure, over automatic restarts and manual repairs."""
        return self.coverage * self.restart_seconds / 3600 + (1 - self.coverage) * self.repair_hours

    @property
    def unavailability(self) -> float:
        """Steady-state unavailability of one part: MTTR / (MTTF + MTTR)."""
        up = YEAR_HOURS / self.per_year if self.per_year else float("inf")
        return self.down_hours / (up + self.down_hours)

    @property
    def failures_per_year(self) -> float:
        """The effective failure frequency: a part cannot fail while it is down."""
        return self.per_year * (1 - self.unavailability)


_RANGES: Mapping[Figure, str] = {"per_year": "range", "repair_hours": "repair_range", "beta": "beta_range"}


def ranges_of(kind: str) -> Mapping[Figure, str]:
    """Each parameter of that kind that has an uncertainty range -> the name of the range's field."""
    if kind == "bmc":
        return {"beta": "beta_range"}
    return {"coverage": "range", "repair_hours": "repair_range"} if kind == "failover" else _RANGES


@cache
def defaults() -> Mapping[str, Rate]:
    """`rates.yaml`, by kind."""
    yaml: Any = YAML(typ="safe", pure=True)
    found: Any = yaml.load(files("fournines.design.predict").joinpath("rates.yaml").read_text(encoding="utf-8"))
    return {kind: _rate(kind, dict(entry)) for kind, entry in found.items()}


def _rate(kind: str, entry: dict[str, Any]) -> Rate:
    per_year = YEAR_HOURS / entry.pop("mttf_hours") if "mttf_hours" in entry else entry.pop("per_year", 0.0)
    ranges = {key: (float(low), float(high)) for key in _RANGES.values() for low, high in [entry.pop(key, (0, 0))]}
    date = str(entry.pop("date"))
    return Rate(kind=kind, per_year=float(per_year), date=date, **ranges, **entry)


def rates(cloud: Cloud) -> Mapping[str, Rate]:
    """The defaults with the cloud file's overrides, by kind."""
    return {kind: _overridden(rate, cloud.rates.get(kind, {})) for kind, rate in defaults().items()}


def _overridden(rate: Rate, overrides: Mapping[str, Any]) -> Rate:
    if not overrides:
        return rate
    values: dict[str, Any] = {field.name: getattr(rate, field.name) for field in fields(rate)}
    values.update({key: value for key, value in overrides.items() if key != "mttf_hours"})
    if "mttf_hours" in overrides:
        values["per_year"] = YEAR_HOURS / overrides["mttf_hours"]
    # The default range does not apply to an overridden value.
    for figure, key in ranges_of(rate.kind).items():
        if key not in overrides and (figure in overrides or (figure == "per_year" and "mttf_hours" in overrides)):
            values[key] = (values[figure], values[figure])
    values.update(own=True, basis="yours", source="the cloud file")
    return Rate(**values)
