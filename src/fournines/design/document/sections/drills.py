"""The results of drills."""

from __future__ import annotations

from collections.abc import Iterator

from fournines.design.document.blocks import Block, Heading, Paragraph, Span, Table, prose
from fournines.design.document.subject import Subject


def blocks(subject: Subject) -> Iterator[Block]:
    if not subject.drills:
        yield Paragraph(
            prose("No drill results are included: nothing in this document was measured. `nines prove` runs drills.")
        )
        return
    for each in subject.drills:
        yield Heading(each.title)
        if each.caveat:
            yield Paragraph(Span(each.caveat, "unsure"))
        yield Paragraph((Span(each.verdict, each.tone), ". ", " ".join(each.remarks)))
        rows = [(fault.fault, str(fault.drills), fault.results, fault.longest_outage) for fault in each.faults]
        yield Table(("Fault", "Drills", "Results", "Longest outage"), rows, (28, 9, 33, 30), numeric=(1,))
    yield Paragraph(prose("`nines report` shows each drill's timeline and audits."))
