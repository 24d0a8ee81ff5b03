from __future__ import annotations

import json
from typing import Annotated

import typer

from fournines.cli import completion
from fournines.cli.options import CloudOption, JsonOption, lower_case

TASK = "Operate"


def maintain(
    host: Annotated[
        str | None,
        typer.Argument(
            help="The host. Omit it to list the hosts in maintenance.",
            show_default=False,
            autocompletion=completion.hosts,
            callback=lower_case,
        ),
    ] = None,
    done: Annotated[bool, typer.Option("--done", help="Return the host to service.")] = False,
    evict: Annotated[
        bool,
        typer.Option("--evict", help="Confirm resizes, end rescues, and shut down the guests that still cannot move."),
    ] = False,
    cloud: CloudOption = None,
    as_json: JsonOption = False,
) -> None:
    """Drain a host for maintenance, or return it to service.

    Live-migrates its guests, moves its routers and the VIP, and sets Ceph's noout. No request fails, apart from a
    brief interruption of each guest and router that moves. Idempotent, also after an interrupted run.

    Exit 1: guests still run on the drained host; or refused with nothing changed, unless the message says otherwise.
    """
    from fournines.cli.clouds import connect
    from fournines.cli.clouds import host as find_host
    from fournines.cli.progress import watch
    from fournines.deploy.lock import cloud_lock
    from fournines.errors import NinesError
    from fournines.ops import maintain as duties
    from fournines.ops.maintain.run import enter, enter_evicting, leave
    from fournines.ops.maintain.site import Site

    if host is None and done:
        raise typer.BadParameter("--done needs a host", param_hint="HOST")
    if evict and (done or host is None):
        raise typer.BadParameter("--evict needs a host to drain, without --done", param_hint="HOST")
    resolved, state, fleet = connect(cloud)
    if host is None:
        from fournines.deploy.inspect import inspect

        views = inspect(resolved, fleet)
        found, unknown = duties.in_maintenance(resolved, views), duties.unknown(resolved, views)
        if as_json:
            typer.echo(json.dumps({"cloud": resolved.name, "maintenance": found, "unknown": unknown}))
        else:
            gaps = [f"maintenance state unknown for: {', '.join(unknown)}"] if unknown else []
            typer.echo("\n".join([*duties.lines(found), *gaps]) or f"{resolved.name}: no host is in maintenance")
        raise typer.Exit(1 if unknown else 0)
    name = find_host(fleet, host).name
    with cloud_lock(resolved, state, fleet, f"maintain {name}"), watch(f"maintain {name}") as observer:
        site = Site(resolved, fleet, state.vault(), observer)
        drain = enter_evicting if evict else enter
        result = (leave if done else drain)(site, name)
    if as_json:
        data = {"cloud": resolved.name, "host": name, "in_maintenance": not done, "duties": result.duties}
        typer.echo(json.dumps(data | {"left": result.left, "seconds": round(result.seconds, 3)}))
    elif done and not result.duties:
        typer.echo(f"{name} is not in maintenance: nothing to do")
    else:
        drained = ", ".join(result.duties)
        now = "back in service" if done else "in maintenance"
        typer.echo(f"{name} is {now} after {result.seconds:.1f} s: {drained}")
        typer.echo("".join(f"  {line}\n" for line in result.left), nl=False)
        if not done:
            typer.echo(f"When you are done: nines maintain {name} --done")
    if result.running:
        raise NinesError(
            f"{name} is in maintenance, but a shutdown would kill guests that still run there ({len(result.running)})",
            f"ask their owners, or run nines maintain {name} --evict; nines maintain {name} --done undoes the drain",
            code="MAINTAIN-GUESTS-REMAIN",
        )
