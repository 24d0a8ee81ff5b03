"""An SLO that is probably a number of nines."""

from __future__ import annotations

from collections.abc import Iterable

from fournines.design.checks import Check, Code, Design, Finding

_LOWEST = 0.9

LOW = Code(
    "SLO-LOW",
    "warning",
    "the SLO is below 90 %",
    "`sla` is a percentage, not a number of nines: `sla: 4` allows 350 days of downtime a year. Every prediction and "
    "drill report then says that the SLO is met.",
    "Write the percentage, such as `sla: 99.99` for four nines.",
)


class Slo(Check):
    name = "slo"
    codes = (LOW,)

    def check(self, design: Design) -> Iterable[Finding]:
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
