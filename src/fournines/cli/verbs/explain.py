from __future__ import annotations

import shutil
import textwrap
from typing import TYPE_CHECKING, Annotated

import typer

from fournines.cli.options import CloudOption

if TYPE_CHECKING:
    from fournines.design.checks import Code

TASK = "Operate"
WIDTH = 80


def explain(
    code: Annotated[
        str | None,
        typer.Argument(
            help="A code such as SPOF-HOST or HOST-UNREACHABLE, in any case; or budgets, a fault class or a kind of "
            "request. Omit it to list all codes."
        ),
    ] = None,
    cloud: CloudOption = None,
) -> None:
    """Explain a budget, or an error, status or finding code."""
    from fournines import codes
    from fournines.cli import budget_help, clouds
    from fournines.design import checks
    from fournines.errors import NinesError
    from fournines.model.spec.problems import suggest

    findings, others = checks.codes(), codes.catalogue()
    if code is None:
        for each in findings.values():
            typer.echo(_row(f"{each.code:<24} {each.severity:<8} ", each.title))
        typer.echo("\nErrors and status lines:")
        for each in others.values():
            typer.echo(_row(f"{each.code:<28} ", each.title))
        return
    wanted = code.upper()
    if finding := findings.get(wanted):
        _print(f"{finding.code} ({finding.severity})", finding.title, finding.why, finding.fix)
        typer.echo(f"\n{_how_to_accept(finding)}")
    elif other := others.get(wanted):
        _print(other.code, other.title, other.why, other.fix)
    elif budget_help.is_topic(code):
        typer.echo(budget_help.explanation(code, clouds.load(cloud), WIDTH))
    else:
        near = suggest(wanted, [*findings, *others, *map(str.upper, budget_help.TOPICS)])
        # Without a near miss, `suggest` offers the first twelve of several hundred codes.
        hint = near if near.endswith("?") else ""
        raise NinesError(f"unknown code {code[:30]!r}{hint}", "`nines explain` lists all codes", code="CODE-UNKNOWN")


def _row(head: str, title: str) -> str:
    return textwrap.fill(title, WIDTH, initial_indent=head, subsequent_indent=" " * len(head))


def _print(label: str, title: str, why: str, fix: str) -> None:
    width = min(shutil.get_terminal_size().columns, WIDTH)
    paragraphs = (f"{label}: {title}", why, f"What to do: {fix}")
    # Flags and codes contain hyphens, and must stay whole to be copied.
    typer.echo("\n\n".join(textwrap.fill(each, width, break_on_hyphens=False) for each in paragraphs))


def _how_to_accept(finding: Code) -> str:
    if not finding.builds:
        return "Such a cloud is checked and predicted, but not built.\nThe finding cannot be accepted."
    entry = f"add to the cloud file:\n\naccept:\n  {finding.code}: your reason"
    if finding.severity == "error":
        return f"To build anyway, run nines up --accept {finding.code}\nor {entry}"
    return f"This finding does not block a build. To accept it, {entry}"
