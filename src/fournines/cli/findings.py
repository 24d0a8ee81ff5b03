"""Findings for the command line: file locations, acceptance, JSON and text output, and the check before a build."""

from __future__ import annotations

from collections import Counter
from collections.abc import Collection, Iterable, Mapping, Sequence
from dataclasses import dataclass
from textwrap import wrap
from typing import Any

import typer

from fournines.cli.clouds import Places, load_located
from fournines.design.checks import Design, Finding, explain, run
from fournines.design.checks.exposure import PASSWORD, passwords_in_clear
from fournines.design.checks.finding import SEVERITIES
from fournines.errors import NinesError, SpecError
from fournines.model import Cloud

_COLORS = {"error": typer.colors.RED, "warning": typer.colors.YELLOW, "note": typer.colors.CYAN}


@dataclass(frozen=True, slots=True)
class Located:
    """A finding with its location in the cloud file and, if it is accepted, the reason."""

    finding: Finding
    place: str
    accepted: str | None

    @property
    def blocks_build(self) -> bool:
        return self.finding.severity == "error" and self.accepted is None

    def as_json(self) -> dict[str, Any]:
        found = self.finding
        return {
            "code": found.code,
            "severity": found.severity,
            "subject": found.subject,
            "why": found.why,
            "fix": found.fix,
            "place": self.place,
            "accepted": self.accepted,
        }


def locate(cloud: Cloud, places: Places, accept: Mapping[str, str] | None = None) -> Sequence[Located]:
    """Run all checks; errors come first. `accept` maps codes to reasons, in addition to those in the cloud file."""
    accepted = {**cloud.accept, **(accept or {})}
    return [
        Located(found, places.of(found.loc), accepted.get(found.code) if explain(found.code).builds else None)
        for found in run(Design(cloud))
    ]


def refuse(cloud: Cloud, places: Places, accept: Collection[str]) -> None:
    """Raise NinesError if the design has an error that is not accepted, or `accept` holds an unknown code."""
    wanted = [explain(code).code for code in accept]
    found = [each for each in locate(cloud, places, dict.fromkeys(wanted, "--accept")) if each.blocks_build]
    if found:
        codes = list(dict.fromkeys(each.finding.code for each in found))
        message = "\n".join(f"{each.place}: {each.finding.code}: {each.finding.why}" for each in found)
        options = " ".join(f"--accept {code}" for code in codes)
        unsupported = [code for code in codes if not explain(code).builds]
        raise NinesError(
            f"cannot build {cloud.name}, its design has errors:\n{message}",
            f"see nines check; nines cannot build a cloud with {', '.join(unsupported)}"
            if unsupported
            else f"see nines check; to build anyway: {options}, or `accept:` in the cloud file",
            code="DESIGN-UNSUPPORTED" if unsupported else "DESIGN-REJECTED",
        )


def refuse_passwords_in_clear(cloud: Cloud, given: str | None) -> None:
    """Raise NinesError unless the cloud file accepts them: once sent, a password cannot be taken back."""
    found = [] if PASSWORD.code in cloud.accept else list(passwords_in_clear(cloud))
    if found:
        _, places = load_located(given)
        raise NinesError(
            "\n".join(f"{places.of(each.loc)}: {each.code}: {each.why}" for each in found),
            f"turn TLS on, or decline it in the cloud file with `accept: {{{PASSWORD.code}: YOUR REASON}}`",
            code="DESIGN-REJECTED",
        )


def from_spec_error(error: SpecError) -> Sequence[Located]:
    """Convert an invalid cloud file's error into one finding for each location."""
    found: list[Located] = []
    for line in error.message.splitlines():
        place, _, message = line.partition(": ")
        finding = Finding("SPEC", "error", "the cloud file", message or line, error.remedy or "correct the file", ())
        found.append(Located(finding, place if message else "", None))
    return found


def text(name: str, found: Iterable[Located], width: int, *, colored: bool) -> list[str]:
    """One block for each finding, then a summary line."""
    found = list(found)
    lines: list[str] = []
    for each in found:
        finding, accepted = each.finding, each.accepted is not None
        word = "accepted" if accepted else finding.severity
        shown = typer.style(word, fg=_COLORS[finding.severity], bold=not accepted) if colored else word
        lines.append(f"{shown} {finding.code} {finding.subject}")
        lines += wrap(finding.why, width, initial_indent="  ", subsequent_indent="  ")
        what = f"accepted: {each.accepted}" if accepted else f"fix: {finding.fix}"
        lines += [*wrap(what, width, initial_indent="  ", subsequent_indent="      "), f"  at {each.place}", ""]
    unaccepted = Counter(each.finding.severity for each in found if each.accepted is None)
    counts = [
        f"{unaccepted[severity]} {severity}{'s' if unaccepted[severity] != 1 else ''}"
        for severity in SEVERITIES
        if unaccepted[severity] or severity == "error"
    ]
    accepted = sum(each.accepted is not None for each in found)
    return [*lines, f"{name}: {', '.join(counts)}" + (f", {accepted} accepted" if accepted else "")]
