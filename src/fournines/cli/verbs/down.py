from __future__ import annotations

from typing import Annotated

import typer

from fournines.cli.options import CloudArgument, CloudOption, YesOption, either

TASK = "Deploy"


def down(
    cloud: CloudArgument = None,
    cloud_option: CloudOption = None,
    keep_data: Annotated[
        bool, typer.Option("--keep-data", help="Keep the hosts' data, so that `nines up` resumes the lab.")
    ] = False,
    yes: YesOption = False,
) -> None:
    """Remove a lab with all its data.

    Asks first, unless the data is kept. Keeps the lab image and the cloud's secrets. Works by name even if the cloud
    file is missing or invalid. A lab that shares its Keystone removes the other regions too.
    """
    from fournines.cli import clouds, regions
    from fournines.cli.confirm import confirm
    from fournines.cli.progress import watch
    from fournines.hosts import lab
    from fournines.state import State, primary

    given = either(cloud, cloud_option)
    clouds.require_lab(given)
    names = [clouds.name(each) for each in (*regions.dependent_labs(given), given)]
    existing = [name for name in names if lab.exists(State(name))]
    if existing and not keep_data:
        question = f"Delete {' and '.join(existing)}, with all guests, volumes and databases?"
        confirm(question, yes=yes, code="DOWN-UNCONFIRMED")
    for name in names:
        state = State(name)
        with state.lock("down"), watch(f"down {name}") as observer:
            existed = lab.exists(state)
            # Otherwise the state may be that of real hosts whose file is invalid, and their SSH host keys must stay.
            if existed or state.lab.exists():
                lab.down(name, state, observer, keep_data)
            if len(names) > 1 and not keep_data:
                primary.forget(state.vault_folder)
        typer.echo(f"{name} is down." if existed else f"No lab named {name} exists.")
