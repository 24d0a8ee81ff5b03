from __future__ import annotations

import json
from typing import Annotated

import typer

from fournines.cli import completion
from fournines.cli.options import CloudOption, JsonOption, YesOption, lower_case

TASK = "Recover"


def lost(
    hosts: Annotated[
        list[str],
        typer.Argument(
            metavar="HOST",
            help="Controllers or compute hosts that are powered off and will stay off.",
            autocompletion=completion.hosts,
            callback=lower_case,
        ),
    ],
    yes: YesOption = False,
    cloud: CloudOption = None,
    as_json: JsonOption = False,
) -> None:
    """Force quorum without a dead controller, or evacuate a dead host.

    For a controller: committed writes may be lost, if only that controller had them. Needed when the survivors wait
    for it, as after all controllers lost power and one does not come back. Once repaired, it rejoins and copies the
    others' data.

    For a compute host that cannot be fenced: confirms that it is off, so that its guests are evacuated. If it still
    runs, their disks may be corrupted. The confirmation ends when the host responds again.

    Asks first. Refused (exit 1) while the host responds or its BMC reports On. Idempotent.
    """
    from fournines.cli.clouds import connect
    from fournines.cli.clouds import host as find_host
    from fournines.cli.confirm import confirm
    from fournines.cli.progress import watch
    from fournines.deploy.lock import recovery_lock
    from fournines.ops.maintain.confirm_off import confirmation_warning, declare_lost, protected
    from fournines.ops.maintain.lost import voters
    from fournines.ops.maintain.site import Site

    resolved, state, fleet = connect(cloud)
    names = list(dict.fromkeys(find_host(fleet, host).name for host in hosts))
    listed = ", ".join(names)
    computes = protected(resolved, names)
    controllers = [name for name in names if name in voters(resolved)]
    if controllers:
        typer.echo(
            f"Quorum will be forced without {', '.join(controllers)}. Committed writes that no other controller has "
            "will be lost. If you can, power the host on instead.",
            err=True,
        )
    if computes:
        typer.echo(confirmation_warning(computes), err=True)
    if controllers or computes:
        question = f"Confirm that {listed} {'is' if len(names) == 1 else 'are'} powered off, and continue?"
        confirm(question, yes=yes, code="LOST-NOT-CONFIRMED")
    with recovery_lock(resolved, state, fleet, f"lost {listed}", names), watch(f"lost {listed}") as observer:
        left = declare_lost(Site(resolved, fleet, state.vault(), observer), names)
    if as_json:
        typer.echo(json.dumps({"cloud": resolved.name, "lost": names, "left": left}))
    elif computes:
        typer.echo(f"{listed}: confirmed off; remaining guests are evacuated, see nines status")
    else:
        typer.echo(f"quorum forced without {listed}; remaining: {', '.join(left)}; see nines status")
