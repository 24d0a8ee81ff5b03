from __future__ import annotations

import json
from pathlib import Path
from typing import Annotated

import typer

from fournines.cli.options import JsonOption


def restore(
    archive: Annotated[
        str,
        typer.Argument(
            metavar="ARCHIVE",
            help="A file, a name from `nines backup --list`, or `latest`.",
            show_default=False,
        ),
    ],
    key: Annotated[Path, typer.Option(metavar="FILE", help="The private key, of age or SSH.", show_default=False)],
    dry_run: Annotated[bool, typer.Option("--dry-run", help="Only check the archive, and tell what is lost.")] = False,
    yes: Annotated[bool, typer.Option("--yes", help="Do not ask for confirmation.")] = False,
    discard: Annotated[bool, typer.Option("--discard", help="Do not save the current databases first.")] = False,
    cloud: Annotated[
        str | None,
        typer.Option("--cloud", "-c", metavar="CLOUD", help="Cloud file [default: $NINES_CLOUD, or as last applied]."),
    ] = None,
    as_json: JsonOption = False,
) -> None:
    """Replace the cloud's databases by those of a backup.

    Every change since the backup is lost, and the APIs are down meanwhile. Running guests are not touched. Also works
    on newly installed controllers, and from a machine that has only the archive and its key.

    Ends with the guests, ports, volumes and images on which the databases and the hosts disagree. Idempotent, also
    after an interrupted run.
    """
    from fournines.cli import restoring

    result = restoring.run(restoring.Request(archive, key, cloud, dry_run=dry_run, yes=yes, discard=discard))
    typer.echo(json.dumps(result.as_json()) if as_json else result.text())
