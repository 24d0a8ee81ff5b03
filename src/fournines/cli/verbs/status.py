from __future__ import annotations

import json

import typer

from fournines.cli.options import CloudArgument, CloudOption, JsonOption, either

TASK = "Operate"


def status(cloud: CloudArgument = None, cloud_option: CloudOption = None, as_json: JsonOption = False) -> None:
    """Show the health of hosts, services and quorums.

    Runs each service's health check on its hosts. Exit 0: healthy. 1: there is a problem.
    """
    from fournines.cli.clouds import connect
    from fournines.ops.status import look, show

    resolved, state, fleet = connect(either(cloud, cloud_option))
    found = look(resolved, state, fleet)
    if as_json:
        typer.echo(json.dumps(found))
    else:
        show(found)
    raise typer.Exit(0 if found["ok"] else 1)
