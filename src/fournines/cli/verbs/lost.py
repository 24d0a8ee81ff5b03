from __future__ import annotations

import json
import sys
from typing import Annotated

import typer

from fournines.cli.options import CloudOption, JsonOption


def lost(
    hosts: Annotated[
        list[str], typer.Argument(metavar="HOST...", help="Controllers or compute hosts that are off, and stay so.")
    ],
    yes: Annotated[bool, typer.Option("--yes", help="Do not ask at a terminal before confirming.")] = False,
    cloud: CloudOption = None,
    as_json: JsonOption = False,
) -> None:
    """Confirm that a host is dead, and go on without it.

    A controller: forces quorum without it. Needed when all lost power at once and one does not come back.
    May lose writes that only it had committed. Repaired, it rejoins and takes the others' data.

    A compute host that cannot be fenced: its guests are evacuated. If it still runs, their disks may be corrupted.
    The confirmation ends when the host answers again.

    Refused (exit 1) while the host answers or its BMC says On. Safe to repeat.
    """
    from fournines.cli.clouds import connect
    from fournines.cli.clouds import host as one_of
    from fournines.cli.progress import watch
    from fournines.errors import NinesError
    from fournines.ops.maintain.confirm_off import confirmation_warning, declare_lost, protected
    from fournines.ops.maintain.site import Site

    resolved, state, fleet = connect(cloud)
    names = list(dict.fromkeys(one_of(fleet, host).name for host in hosts))
    said = ", ".join(names)
    if computes := protected(resolved, names):
        typer.echo(confirmation_warning(computes), err=True)
        if not yes and sys.stdin.isatty() and not typer.confirm(f"Is {', '.join(computes)} powered off?", err=True):
            raise NinesError("not confirmed: nothing was changed")
    with state.lock(f"lost {said}"), watch(f"lost {said}") as observer:
        left = declare_lost(Site(resolved, fleet, state.vault(), observer), names)
    if as_json:
        typer.echo(json.dumps({"cloud": resolved.name, "lost": names, "left": left}))
    elif computes:
        typer.echo(f"{said}: confirmed off; remaining guests are evacuated, see nines status")
    else:
        typer.echo(f"{', '.join(left)} go on without {said}; see nines status")
