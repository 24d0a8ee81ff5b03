"""Whether a design meets its SLO, in figures that are never rounded in its favour."""

from __future__ import annotations

import math
from collections.abc import Sequence

from fournines.design.predict.prediction import Prediction
from fournines.model.cloud import Cloud


def rounded_down(value: float, digits: int) -> str:
    """For nines and availabilities: 3.97 nines are not four."""
    if math.isinf(value):
        return "inf"
    return f"{math.floor(round(value * 10**digits, 8)) / 10**digits:.{digits}f}"


def slo(cloud: Cloud) -> str:
    """`99.99 %`, with all its digits."""
    return f"{cloud.sla * 100:.12g} %"


def against(seconds: float, budget_s: float) -> str:
    """`55.2 of 52.6 min/year`, with as many digits as it takes to tell the two apart."""
    minutes, budget = seconds / 60, budget_s / 60
    digits = next((n for n in range(1, 9) if round(budget, n) not in (0, round(minutes, n))), 1)
    return f"{minutes:.{digits}f} of {budget:.{digits}f} min/year"


def verdict(predictions: Sequence[Prediction]) -> str:
    """One line, for at least one prediction of one cloud."""
    worst = max(predictions, key=lambda each: each.downtime_s)
    missed = sum(not each.sla_met for each in predictions)
    outcome = f"SLO {slo(worst.cloud)} {'NOT met' if missed else 'met'}"
    figures = against(worst.downtime_s, worst.budget_s)
    if len(predictions) == 1:
        return f"{outcome} by {worst.name}: {figures}"
    services = f"{missed} service{'s' if missed > 1 else ''}" if missed else "all services"
    return f"{outcome} by {services}; worst: {worst.name}, {figures}"
