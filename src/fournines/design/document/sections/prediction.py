"""The predicted availability, its main causes of downtime, and its assumptions."""

from __future__ import annotations

import math
from collections.abc import Iterator

from fournines.design.document.blocks import Block, Bullets, Paragraph, Span, Table, prose
from fournines.design.document.subject import Subject
from fournines.design.document.wording import capitalized
from fournines.design.predict.prediction import Prediction
from fournines.design.predict.remarks import remarks
from fournines.design.predict.report import assumptions, main_causes
from fournines.design.predict.verdict import shortfall

WORST = 3
"""Number of services whose causes are shown."""


def blocks(subject: Subject) -> Iterator[Block]:
    found = subject.predictions
    if isinstance(found, str):
        yield Paragraph(prose(f"There is no prediction: {found}."))
        return
    yield Paragraph(
        f"The SLO of {subject.cloud.sla * 100:g} % is met if the mean downtime is within the error budget. P(SLO met) "
        "is the share of simulated years within it, and p95 is the downtime that one year in twenty exceeds. The "
        "cloud's own share leaves out site outages and operator errors; all other figures count them."
    )
    yield Table(
        ("Service", "Availability", "min/year", "SLO", "P(SLO met)", "p95, min", "Own share, min", "Own SLO"),
        [
            (
                capitalized(each.analysis.visible.title),
                f"{math.floor(each.availability * 1e6) / 1e4:.4f} %",  # never rounded up to the SLO
                f"{each.downtime_s / 60:.1f}",
                _verdict(each),
                f"{each.downtime.p_met:.2f}",
                f"{each.downtime.p95_s / 60:.0f}",
                f"{each.own.downtime_s / 60:.1f}",
                _verdict(each.own),
            )
            for each in found
        ],
        (22, 14, 11, 11, 10, 10, 11, 11),
        numeric=(1, 2, 3, 4, 5, 6, 7),
    )
    if missing := shortfall(found):
        yield Paragraph(prose(f"{missing} `nines predict` finds the changes that would meet the SLO."))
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
            for at, cause in enumerate(main_causes(each))
        ],
        (19, 11, 30, 40),
        numeric=(1,),
    )
    caveats = [*assumptions(found[0].analysis.rates.values(), width=10_000), *remarks(subject.cloud)]
    yield Bullets([prose(text) for text in caveats if text])


def _verdict(prediction: Prediction) -> Span:
    return Span("met", "good") if prediction.sla_met else Span("not met", "bad")
