from __future__ import annotations

from pathlib import Path
from typing import Annotated

import typer

from fournines.cli.options import CloudArgument, CloudOption, SetOption, either

TASK = "Plan"


def document(
    out: Annotated[
        Path | None,
        typer.Option(
            "--out",
            metavar="FILE",
            help="Output file, ending in .html or .md; - prints Markdown [default: NAME-design.html].",
        ),
    ] = None,
    cloud: CloudArgument = None,
    cloud_option: CloudOption = None,
    changes: SetOption = None,
    folders: Annotated[
        list[Path] | None,
        typer.Option(
            "--from",
            metavar="DIR",
            help="Folder of a campaign or a drill. Repeatable [default: results/latest, if any].",
        ),
    ] = None,
    no_drills: Annotated[bool, typer.Option("--no-drills", help="Leave out drill results.")] = False,
) -> None:
    """Write the cloud's high-availability design document.

    One self-contained HTML page, or Markdown. Contacts no host. Exits 0 even if the design has errors.
    """
    html = out is None or out.suffix.lower() in (".html", ".htm")
    if out and not html and out.suffix.lower() not in (".md", ".markdown") and str(out) != "-":
        raise typer.BadParameter(f"{out} must end in .html or .md", param_hint="--out")
    if folders and no_drills:
        raise typer.BadParameter("cannot be combined with --from", param_hint="--no-drills")

    from fournines.cli import findings
    from fournines.cli.clouds import load_located
    from fournines.cli.drill_summary import summaries
    from fournines.design.document.compose import compose
    from fournines.design.document.subject import Subject
    from fournines.design.document.to_html import to_html
    from fournines.design.document.to_markdown import to_markdown
    from fournines.errors import NinesError

    resolved, places = load_located(either(cloud, cloud_option), changes or ())
    drills = [] if no_drills else summaries(resolved, folders or (), edited=bool(changes))
    # Only the keys: a value may hold a password.
    keys = ", ".join(change.partition("=")[0] for change in changes or ())
    origin = places.path.name + (f", with --set for {keys}" if keys else "")
    content = compose(Subject(resolved, origin, findings.locate(resolved, places), drills))
    text = to_html(content) if html else to_markdown(content)
    out = out or Path(f"{resolved.name}-design.html")
    if str(out) == "-":
        typer.echo(text, nl=False)
        return
    try:
        out.write_text(text, encoding="utf-8")
    except OSError as error:
        raise NinesError(
            f"cannot write {out}: {error.strerror or error}",
            "choose another file with --out",
            code="DOCUMENT-WRITE-FAILED",
        ) from None
    typer.echo(f"wrote {out}")
