"""One-at-a-time sensitivity analysis: the mean downtime at both ends of each parameter's uncertainty range."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from dataclasses import dataclass, replace

from fournines.design.predict.prediction import Prediction
from fournines.design.predict.rates import Figure, Rate, ranges_of

_UNITS: Mapping[Figure, tuple[float, str]] = {
    "per_year": (1, "per year"),
    "coverage": (100, "% coverage"),
    "repair_hours": (1, "h MTTR"),
    "beta": (100, "% beta"),
}
"""The display factor and unit of each parameter."""


def span(figure: Figure, low: float, high: float) -> str:
    """A range with its unit; empty if the bounds are equal."""
    factor, unit = _UNITS[figure]
    return f"{factor * low:g} - {factor * high:g} {unit}" if low != high else ""


@dataclass(frozen=True, slots=True)
class Bar:
    """One bar of a tornado chart. `at_low` and `at_high` are minutes of downtime per year."""

    kind: str
    figure: Figure
    """The parameter that is varied."""
    what: str
    low: float
    """The lower bound of the parameter's range."""
    high: float
    at_low: float
    at_high: float

    @property
    def label(self) -> str:
        return f"{self.kind}: {span(self.figure, self.low, self.high)}"

    @property
    def width(self) -> float:
        return abs(self.at_high - self.at_low)


def sensitivities(prediction: Prediction) -> Sequence[Bar]:
    """Widest first. Parameters with no range or no effect are omitted."""
    bars: list[Bar] = []
    for kind, rate in prediction.analysis.rates.items():
        for figure, name in ranges_of(kind).items() if rate.counted else ():
            low, high = getattr(rate, name)
            if low != high:
                at_low, at_high = (_minutes(prediction, replace(rate, **{figure: end})) for end in (low, high))
                bars.append(Bar(kind, figure, rate.what, low, high, at_low, at_high))
    return sorted((bar for bar in bars if bar.width > 1e-6), key=lambda bar: -bar.width)


def _minutes(prediction: Prediction, rate: Rate) -> float:
    known = {**prediction.analysis.rates, rate.kind: rate}
    return Prediction(replace(prediction.analysis, rates=known), prediction.cloud).downtime_s / 60
