from __future__ import annotations

import json
import time
from typing import Annotated

import typer

from fournines.cli.options import CloudOption, JsonOption

TASK = "Recover"


def repair(
    ids: Annotated[
        list[str] | None, typer.Argument(metavar="[ID]...", help="Only these resources, as listed [default: all].")
    ] = None,
    dry_run: Annotated[bool, typer.Option("--dry-run", help="Only list.")] = False,
    yes: Annotated[bool, typer.Option("--yes", help="Do not ask for confirmation.")] = False,
    cloud: CloudOption = None,
    as_json: JsonOption = False,
) -> None:
    """List and repair stuck operations and leaked resources.

    Shows each repair, and asks for confirmation. A resource that changes meanwhile is left alone. Leaked RBD images go
    to Ceph's trash. The resources of deleted projects are only listed, each with the command that deletes it.

    Exit 0: nothing is left. 1: something is left, or could not be checked.
    """
    from fournines.cli.clouds import connect
    from fournines.cli.confirm import confirm
    from fournines.cli.progress import watch
    from fournines.ops.maintain.site import Site
    from fournines.ops.repair import scan, select, with_orphans
    from fournines.services.recovery.findings import ORPHANED

    resolved, state, fleet = connect(cloud)
    with watch(f"scan {resolved.name}") as observer:
        site = Site(resolved, fleet, state.vault(), observer)
        found = with_orphans(site, scan(site))
    left = select(found, ids or ())
    for each in left:
        typer.echo(f"{each.title}\n  {each.details(time.time())}\n  {each.advice}", err=as_json)
    unreadable = found.unreadable
    chosen = [each for each in left if each.repairable and not dry_run]
    if chosen:
        confirm(f"Repair {len(chosen)}?", yes=yes, code="REPAIR-NOT-CONFIRMED")
        with watch(f"repair {resolved.name}") as observer:
            found = scan(Site(resolved, fleet, state.vault(), observer), chosen)
        remaining = [each for each in found.findings if not ids or each.id in ids]
        for each in remaining:
            typer.echo(f"{each.title}\n  {each.advice}", err=as_json)
        left = [*remaining, *(each for each in left if each.state == ORPHANED)]
        unreadable = unreadable | found.unreadable
    repaired = [each for each in chosen if each.key in found.repaired]
    if as_json:
        lists = {"repaired": repaired, "left": left}
        data = {name: [each.model_dump(exclude={"key"}) for each in items] for name, items in lists.items()}
        typer.echo(json.dumps({"cloud": resolved.name, **data, "unreadable": unreadable}))
    else:
        for what, error in unreadable.items():
            typer.echo(f"cannot check {what}: {error}")
        typer.echo(
            f"{len(repaired)} repaired, {len(left)} left" if repaired or left else "nothing found stuck or leaked"
        )
    raise typer.Exit(int(bool(left or unreadable)))
