"""An SLO that the design misses, or that is probably a number of nines."""

from __future__ import annotations

from collections.abc import Iterable, Mapping
from contextlib import suppress

from fournines.design.checks import Check, Code, Design, Finding
from fournines.design.checks._formatting import listed
from fournines.design.faulttree.streams import YEAR_S
from fournines.design.predict.prediction import Prediction
from fournines.design.predict.verdict import against, slo
from fournines.errors import NinesError

_LOWEST = 0.9
_EXACT_VOTERS = 7
"""With more, an exact prediction takes too long for a check."""

LOW = Code(
    "SLO-LOW",
    "warning",
    "the SLO is below 90 %",
    "`sla` is a percentage, not a number of nines: `sla: 4` allows 350 days of downtime a year. Every prediction and "
    "drill report then says that the SLO is met.",
    "Write the percentage, such as `sla: 99.99` for four nines.",
)
MISSED = Code(
    "SLO-MISSED",
    "note",
    "the design is predicted to miss its SLO",
    "The mean yearly downtime of a user-visible service exceeds the error budget of `sla`. That counts site outages "
    "and operator errors; the finding also judges the cloud's own share, without them. This is a note because the "
    "prediction rests on published and assumed failure rates. With more than seven controllers only single points "
    "of failure, common causes and failovers are counted.",
    "Run `nines predict` for the causes, and the fewest changes that would meet the SLO.",
)


class Slo(Check):
    name = "slo"
    codes = (LOW, MISSED)

    def check(self, design: Design) -> Iterable[Finding]:
        yield from too_low(design)
        yield from _missed(design)


def too_low(design: Design) -> Iterable[Finding]:
    sla = design.cloud.sla
    if sla >= _LOWEST:
        return
    percent = round(sla * 100, 9)
    fix = ""
    if percent in range(2, 10):
        nines = int(percent)
        fix = f"for {nines} nines, write `sla: {100 - 100 / 10**nines:.{nines - 2}f}`"
    why = f"sla is read as {percent:g} %, which allows {(1 - sla) * 365:.0f} days of downtime a year"
    yield LOW.found("sla", why, ("sla",), fix=fix)


def _missed(design: Design) -> Iterable[Finding]:
    budget_s = (1 - design.cloud.sla) * YEAR_S
    predictions = {name: Prediction(each, design.cloud) for name, each in design.analyses.items()}
    found = {name: _downtime(each) for name, each in predictions.items()}
    if missed := [name for name, (seconds, _) in found.items() if seconds > budget_s]:
        worst = max(missed, key=found.__getitem__)
        seconds, exact = found[worst]
        why = (
            f"The SLO of {slo(design.cloud)} is predicted to be missed by {listed(missed)}. "
            f"{worst} uses {'' if exact else 'at least '}{against(seconds, budget_s)}"
        )
        own = {name: _downtime(predictions[name].own) for name in missed}
        if own[worst][0] < seconds:
            why += f". Without site outages and operator errors, the cloud's own share {_own_outcome(own, budget_s)}"
        yield MISSED.found("sla", why, ("sla",))


def _own_outcome(found: Mapping[str, tuple[float, bool]], budget_s: float) -> str:
    worst = max(found, key=found.__getitem__)
    seconds, exact = found[worst]
    outcome = "misses it too" if seconds > budget_s else "meets it" if exact else "may meet it"
    return f"{outcome}: {worst} uses {'' if exact else 'at least '}{against(seconds, budget_s)}"


def _downtime(prediction: Prediction) -> tuple[float, bool]:
    """Seconds a year, and whether that is exact rather than a lower bound."""
    if len(prediction.cloud.having("control")) <= _EXACT_VOTERS:
        with suppress(NinesError):
            return prediction.downtime_s, True
    return min(YEAR_S, prediction.analysis.unavailability_of_spofs * YEAR_S + prediction.recovery_s), False
