from __future__ import annotations

import json
from pathlib import Path
from typing import Annotated

import typer

from fournines.cli.options import CloudOption, JsonOption

TASK = "Prove"


def report(
    folder: Annotated[
        Path | None,
        typer.Option(
            "--from",
            metavar="DIR",
            help="Folder of a campaign or a single drill [default: the cloud's results/latest].",
            show_default=False,
        ),
    ] = None,
    out: Annotated[
        Path | None,
        typer.Option(
            "--out", metavar="FILE", help="Output file [default: report.html in that folder].", show_default=False
        ),
    ] = None,
    cloud: CloudOption = None,
    as_json: JsonOption = False,
) -> None:
    """Write an HTML report of a campaign or a drill.

    The output is reproducible: the same folder gives the same bytes. --json prints the data, and writes the page only
    with --out.

    Exit 0: no audit failed. 1: an audit failed.
    """
    from fournines.cli import clouds
    from fournines.drills.evidence import read
    from fournines.errors import NinesError
    from fournines.report.document import document
    from fournines.report.page import page
    from fournines.report.statistics import statistics
    from fournines.state import state_root

    # Use only the cloud's name: the evidence may outlive the cloud file.
    source = folder or state_root() / clouds.name(cloud) / "results" / "latest"
    evidence = read(source)
    result = document(evidence, statistics(evidence))
    target = out if out or as_json else source / "report.html"
    if target is not None:
        try:
            target.write_text(page(result), encoding="utf-8")
        except OSError as error:
            raise NinesError(
                f"cannot write {target}: {error.strerror or error}",
                "choose another file with --out",
                code="REPORT-WRITE-FAILED",
            ) from None
    if as_json:
        typer.echo(json.dumps(result.as_json(), indent=1))
    else:
        typer.echo("\n".join((result.headline.title, *result.headline.sentences, f"page: {target}")))
    raise typer.Exit(int(result.violated))
