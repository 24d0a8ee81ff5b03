from __future__ import annotations

import json
import os
import shutil
import sys

import typer

from fournines.cli.options import CloudArgument, CloudOption, JsonOption, SetOption, either

TASK = "Plan"


def check(
    cloud: CloudArgument = None,
    cloud_option: CloudOption = None,
    changes: SetOption = None,
    as_json: JsonOption = False,
) -> None:
    """Check a design for weaknesses before it is built.

    Reads only the cloud file. Exit status: 0 if there is no unaccepted error, 1 if there is, 2 if the file is invalid.
    """
    from fournines.cli import gc_tuning

    gc_tuning.disable_gc()
    from fournines.cli import findings
    from fournines.cli.clouds import load_located
    from fournines.errors import SpecError

    try:
        resolved, places = load_located(either(cloud, cloud_option), changes or ())
    except SpecError as error:
        if as_json:
            typer.echo(json.dumps([each.as_json() for each in findings.from_spec_error(error)], indent=1))
            raise typer.Exit(error.exit_code) from None
        raise
    found = findings.locate(resolved, places)
    if as_json:
        typer.echo(json.dumps([each.as_json() for each in found], indent=1))
    else:
        colored = sys.stdout.isatty() and not os.environ.get("NO_COLOR")
        width = min(shutil.get_terminal_size().columns, 120)
        typer.echo("\n".join(findings.text(resolved.name, found, width, colored=colored)), color=colored)
    raise typer.Exit(int(any(each.blocks_build for each in found)))
