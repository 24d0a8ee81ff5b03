"""Whether a design meets its SLO, in figures that are never rounded in its favour."""

from __future__ import annotations

import math
from collections.abc import Sequence

from fournines.design.predict.prediction import Prediction, attainable_sla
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
    """One line on the whole downtime, for at least one prediction of one cloud. It names the rates left out."""
    omitted = [kind for kind, rate in predictions[0].analysis.rates.items() if not rate.counted]
    return f"SLO {slo(predictions[0].cloud)} {_outcome(predictions)}" + (
        f" (not counted: {', '.join(omitted)})" if omitted else ""
    )


def own_verdict(predictions: Sequence[Prediction]) -> str:
    """The same for the cloud's own share."""
    return f"Own share: {_outcome([each.own for each in predictions])}"


def _outcome(predictions: Sequence[Prediction]) -> str:
    worst = max(predictions, key=lambda each: each.downtime_s)
    missed = sum(not each.sla_met for each in predictions)
    outcome = "NOT met" if missed else "met"
    figures = against(worst.downtime_s, worst.budget_s)
    if len(predictions) == 1:
        return f"{outcome} by {worst.name}: {figures}"
    services = f"{missed} service{'s' if missed > 1 else ''}" if missed else "all services"
    return f"{outcome} by {services}; worst: {worst.name}, {figures}"


def shortfall(predictions: Sequence[Prediction]) -> str:
    """For a missed SLO: what it leaves for the site, and the SLO that the design meets. Otherwise empty."""
    worst = max(predictions, key=lambda each: each.downtime_s)
    if worst.sla_met:
        return ""
    sentences: list[str] = []
    if (outside_s := worst.downtime_s - worst.own.downtime_s) > 0:
        left_s = worst.budget_s - max(each.own.downtime_s for each in predictions)
        left = rounded_down(left_s / 60, 1) if left_s > 0 else "nothing"
        sentences.append(
            f"Site outages and operator errors take {outside_s / 60:.1f} min/year, and the cloud's own share leaves "
            f"{left} for them. A second region does not shorten them."
        )
    if sla := attainable_sla(predictions):
        sentences.append(f"As it is, the design meets `sla: {sla * 100:.12g}`.")
    return " ".join(sentences)
