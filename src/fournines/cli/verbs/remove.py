from __future__ import annotations

import json
import sys
from typing import Annotated

import typer

from fournines.cli import completion
from fournines.cli.options import CloudOption, JsonOption, lower_case

TASK = "Operate"


def remove(
    host: Annotated[str, typer.Argument(help="The host.", autocompletion=completion.hosts, callback=lower_case)],
    yes: Annotated[bool, typer.Option("--yes", help="Do not ask for confirmation.")] = False,
    cloud: CloudOption = None,
    as_json: JsonOption = False,
) -> None:
    """Decommission a host: move its guests and data, shut it down.

    Then remove it from the cloud file, and run nines apply. Also for a dead host. Other commands may run while
    Ceph moves the data. Idempotent.
    """
    from fournines.cli.clouds import connect
    from fournines.cli.clouds import host as find_host
    from fournines.cli.progress import watch
    from fournines.errors import NinesError
    from fournines.ops.maintain import decommission as procedure

    resolved, _, fleet = connect(cloud)
    name = find_host(fleet, host).name
    # sys.stdin is None if it is closed.
    if not yes and not (
        sys.stdin and sys.stdin.isatty() and typer.confirm(f"Empty {name} and shut it down?", err=True)
    ):
        raise NinesError("not confirmed: nothing was changed", "confirm, or add --yes", code="DECOMMISSION-UNCONFIRMED")
    with watch(f"remove {name}") as observer:
        procedure.remove(name, lambda: connect(cloud), observer)
    text = f"{name} is empty and off. Remove it from the cloud file, and run nines apply."
    typer.echo(json.dumps({"cloud": resolved.name, "host": name}) if as_json else text)
