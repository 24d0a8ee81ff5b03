from __future__ import annotations

from pathlib import Path
from typing import Annotated

import typer

from fournines.cli.options import CloudArgument, CloudOption, either
from fournines.services import implementing
from fournines.services.protocols import PacemakerManaged

TASK = "Deploy"


def agents(
    out: Annotated[Path, typer.Option("--out", metavar="DIR", help="Output folder. Agents in it are replaced.")],
    cloud: CloudArgument = None,
    cloud_option: CloudOption = None,
) -> None:
    """Write OCF resource agents for OpenStack's daemons.

    One self-contained program for each daemon of the cloud, for a Pacemaker cluster that nines does not manage. The
    defaults of their parameters come from the cloud file. Contacts no host.
    """
    from fournines.cli.clouds import load
    from fournines.errors import NinesError
    from fournines.services.pacemaker.agents import FOLDER, source

    resolved = load(either(cloud, cloud_option))
    daemons = [daemon for each in implementing(resolved, PacemakerManaged) for daemon in each.serving(resolved)]
    try:
        out.mkdir(parents=True, exist_ok=True)
        for daemon in daemons:
            (out / daemon.name).write_text(source(daemon), encoding="utf-8")
            (out / daemon.name).chmod(0o755)
    except OSError as error:
        message = f"cannot write to {out}: {error.strerror or error}"
        raise NinesError(message, "choose another folder with --out", code="AGENTS-WRITE-FAILED") from None
    typer.echo(f"wrote {len(daemons)} resource agents to {out}")
    typer.echo(f"to do: copy them to {FOLDER} on each node")
