"""The findings of `nines check`, and the risks that the cloud file accepts."""

from __future__ import annotations

from collections.abc import Iterator, Mapping, Sequence

from fournines.design.checks import Severity
from fournines.design.document.blocks import Block, Paragraph, Span, Table, Text, Tone, lines, prose
from fournines.design.document.subject import LocatedFinding, Subject
from fournines.design.document.wording import grouped

MAX_OF_A_CODE = 8
"""Further findings with the same code are only counted."""
_TONES: Mapping[Severity, Tone] = {"error": "bad", "warning": "unsure"}


def unaccepted(subject: Subject) -> Iterator[Block]:
    found = [each for each in subject.findings if each.accepted is None]
    intro = "An error blocks the build unless it is accepted. `nines explain CODE` gives the background."
    yield Paragraph(prose(intro if found else "`nines check` has no open finding."))
    rows: list[Sequence[Text]] = []
    for peers in grouped(found, lambda each: (each.finding.severity, each.finding.code)).values():
        text: list[Text] = []
        for fix, alike in grouped(peers[:MAX_OF_A_CODE], lambda each: each.finding.fix).items():
            text += [*map(_problem, alike), (Span("Fix:", "strong"), " ", prose(fix))]
        rows.append((_title(peers[0]), lines(*text, _omitted(peers))))
    yield Table(("Finding", "Problem and fix"), rows, (26, 74))


def accepted(subject: Subject) -> Iterator[Block]:
    found = grouped((each for each in subject.findings if each.accepted is not None), lambda each: each.finding.code)
    if not found:
        yield Paragraph("No finding is accepted.")
    rows = [
        (_title(peers[0]), lines(*map(_problem, peers[:MAX_OF_A_CODE]), _omitted(peers)), peers[0].accepted or "")
        for peers in found.values()
    ]
    yield Table(("Finding", "Risk", "Reason given"), rows, (26, 44, 30))


def _title(located: LocatedFinding) -> Text:
    severity = located.finding.severity
    return lines(Span(located.finding.code, "code"), Span(severity, _TONES.get(severity, "")))


def _problem(located: LocatedFinding) -> Text:
    finding = located.finding
    subject = "" if finding.subject in finding.why else f"{finding.subject}: "
    return subject, prose(finding.why), f" (line {located.place.rsplit(':', 2)[1]})"


def _omitted(peers: Sequence[LocatedFinding]) -> Text:
    more = len(peers) - MAX_OF_A_CODE
    return prose(f"`nines check` lists {more:,} more with this code.") if more > 0 else ""
