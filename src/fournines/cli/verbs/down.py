from __future__ import annotations

from typing import Annotated

import typer

from fournines.cli.options import CloudArgument, CloudOption, either

TASK = "Deploy"


def down(
    cloud: CloudArgument = None,
    cloud_option: CloudOption = None,
    keep_data: Annotated[
        bool, typer.Option("--keep-data", help="Keep the hosts' data, so that `nines up` resumes the lab.")
    ] = False,
) -> None:
    """Remove a lab with all its data.

    Keeps the lab image and the cloud's secrets. Works by name even if the cloud file is missing or invalid. A lab
    that shares its Keystone removes the other regions too.
    """
    from fournines.cli import clouds, regions
    from fournines.cli.progress import watch
    from fournines.hosts import lab
    from fournines.state import State, primary

    given = either(cloud, cloud_option)
    clouds.require_lab(given)
    names = [clouds.name(each) for each in (*regions.dependent_labs(given), given)]
    for name in names:
        state = State(name)
        with state.lock("down"), watch(f"down {name}") as observer:
            existed = lab.exists(state)
            lab.down(name, state, observer, keep_data)
            if len(names) > 1 and not keep_data:
                primary.forget(state.vault_folder)
        typer.echo(f"{name} is down." if existed else f"No lab named {name} exists.")
