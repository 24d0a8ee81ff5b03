from __future__ import annotations

import json
from typing import Annotated

import typer

from fournines.cli import completion
from fournines.cli.options import CloudOption, JsonOption, YesOption, lower_case

TASK = "Operate"


def remove(
    host: Annotated[str, typer.Argument(help="The host.", autocompletion=completion.hosts, callback=lower_case)],
    yes: YesOption = False,
    cloud: CloudOption = None,
    as_json: JsonOption = False,
) -> None:
    """Decommission a host: move its guests and data, shut it down.

    Then remove it from the cloud file, and run nines apply. Also for a dead host. Other commands may run while
    Ceph moves the data. Idempotent.
    """
    from fournines.cli.clouds import connect
    from fournines.cli.clouds import host as find_host
    from fournines.cli.confirm import confirm
    from fournines.cli.progress import watch
    from fournines.ops.maintain import decommission as procedure

    resolved, _, fleet = connect(cloud)
    name = find_host(fleet, host).name
    confirm(f"Empty {name} and shut it down?", yes=yes, code="DECOMMISSION-UNCONFIRMED")
    with watch(f"remove {name}") as observer:
        procedure.remove(name, lambda: connect(cloud), observer)
    text = f"{name} is empty and off. Remove it from the cloud file, and run nines apply."
    typer.echo(json.dumps({"cloud": resolved.name, "host": name}) if as_json else text)
