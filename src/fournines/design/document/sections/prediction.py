"""The predicted availability, its main causes of downtime, and its assumptions."""

from __future__ import annotations

import math
from collections.abc import Iterator

from fournines.design.document.blocks import Block, Bullets, Paragraph, Span, Table, prose
from fournines.design.document.subject import Subject
from fournines.design.document.wording import capitalized
from fournines.design.predict.remarks import remarks
from fournines.design.predict.report import CAUSES, assumptions

WORST = 3
"""Number of services whose causes are shown."""


def blocks(subject: Subject) -> Iterator[Block]:
    found = subject.predictions
    if isinstance(found, str):
        yield Paragraph(prose(f"There is no prediction: {found}."))
        return
    yield Paragraph(
        f"The SLO of {subject.cloud.sla * 100:g} % is met if the mean downtime is within the error budget. P(SLO met) "
        "is the share of simulated years within it, and p95 is the downtime that one year in twenty exceeds."
    )
    yield Table(
        ("Service", "Availability", "min/year", "SLO", "P(SLO met)", "p95, min"),
        [
            (
                capitalized(each.analysis.visible.title),
                f"{math.floor(each.availability * 1e6) / 1e4:.4f} %",  # never rounded up to the SLO
                f"{each.downtime_s / 60:.1f}",
                Span("met", "good") if each.sla_met else Span("not met", "bad"),
                f"{each.downtime.p_met:.2f}",
                f"{each.downtime.p95_s / 60:.0f}",
            )
            for each in found
        ],
        (28, 16, 14, 14, 14, 14),
        numeric=(1, 2, 3, 4, 5),
    )
    yield Table(
        ("Least available", "min/year", "Main causes", "Remedy"),
        [
            (
                "" if at else capitalized(each.analysis.visible.title),
                f"{cause.yearly_s / 60:.1f}",
                cause.what,
                prose(cause.fix),
            )
            for each in sorted(found, key=lambda each: -each.downtime_s)[:WORST]
            for at, cause in enumerate(each.causes[:CAUSES])
        ],
        (19, 11, 30, 40),
        numeric=(1,),
    )
    caveats = [*assumptions(found[0].analysis.rates.values(), width=10_000), *remarks(subject.cloud)]
    yield Bullets([prose(text) for text in caveats if text])
