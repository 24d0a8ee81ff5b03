from __future__ import annotations

import json
from enum import StrEnum
from typing import Annotated

import typer

from fournines.cli import completion
from fournines.cli.options import CloudOption, JsonOption, lower_case

TASK = "Recover"


class Action(StrEnum):
    ON = "on"
    OFF = "off"
    CYCLE = "cycle"
    STATUS = "status"


def power(
    action: Annotated[
        str, typer.Argument(metavar="on|off|cycle|status", help="What to do; see above.", show_default=False)
    ],
    host: Annotated[
        str,
        typer.Argument(
            help="A host of the cloud, such as g1.",
            show_default=False,
            autocompletion=completion.hosts,
            callback=lower_case,
        ),
    ],
    force: Annotated[bool, typer.Option("--force", help="Power off despite a refusal, as for a hung host.")] = False,
    cloud: CloudOption = None,
    as_json: JsonOption = False,
) -> None:
    """Power a host on or off, or test its BMC.

    on: waits until the host accepts SSH. By default a fenced compute host stays off until this or `nines up`.

    off: cuts the power without a shutdown. Refused (exit 1) unless the host is in maintenance and every quorum holds
    without it.

    cycle: off, then on.

    status: prints the power state. Exits 5 with the reason if the BMC account could not fence the host.

    The host may also come first.
    """
    from fournines.cli.clouds import connect
    from fournines.cli.clouds import host as find_host
    from fournines.cli.progress import watch
    from fournines.deploy.lock import cloud_lock, recovery_lock
    from fournines.events import silent
    from fournines.hosts.fleet import bmc_client
    from fournines.ops.maintain.power import power_cycle, power_off, power_on, switch
    from fournines.ops.maintain.site import Site

    if action not in list(Action):
        action, host = host, action
    if action not in list(Action):
        raise typer.BadParameter(f"neither {host!r} nor {action!r} is one of {', '.join(Action)}", param_hint="action")
    if force and action not in (Action.OFF, Action.CYCLE):
        raise typer.BadParameter("only with `off` and `cycle`", param_hint="--force")
    resolved, state, fleet = connect(cloud)
    name = find_host(fleet, host).name
    if action == Action.STATUS:
        now, changed = switch(Site(resolved, fleet, state.vault(), silent), name).power(), False
    else:
        title = f"power {action} {name}"
        run = (resolved, state, fleet, title)
        lock = recovery_lock(*run, [name]) if action == Action.ON else cloud_lock(*run)
        with lock, watch(title) as observer:
            site = Site(resolved, fleet, state.vault(), observer)
            cut = power_cycle if action == Action.CYCLE else power_off
            changed = power_on(site, name) if action == Action.ON else cut(site, name, force=force)
        now = "off" if action == Action.OFF else "on"
    data = {"cloud": resolved.name, "host": name, "power": now, "changed": changed}
    typer.echo(json.dumps(data) if as_json else f"{name} is powered {now}")
    if action == Action.STATUS and (bmc := bmc_client(resolved.host(name), state)):
        bmc.check_privileges()
