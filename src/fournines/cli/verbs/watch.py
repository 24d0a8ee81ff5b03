from __future__ import annotations

from functools import partial
from typing import Annotated

import typer

from fournines.cli.options import CloudOption, ProbeOption, speed_option


def watch(
    cloud: CloudOption = None,
    listen: Annotated[
        str, typer.Option("--listen", metavar="HOST:PORT", help="Address on which to serve /metrics.")
    ] = "127.0.0.1:9464",
    speed: Annotated[float, speed_option()] = 0.2,
    probe: ProbeOption = None,
    rules: Annotated[
        bool, typer.Option("--rules", help="Print Prometheus rules for the cloud's SLO and exit. Contacts no host.")
    ] = False,
) -> None:
    """Probe the cloud continuously and export Prometheus metrics.

    Uses the same probes as drills, but only the read-only ones unless --probe adds more.

    Exit 0: stopped by SIGINT or SIGTERM. 7: the prober died.
    """
    from fournines.cli.clouds import load

    resolved = load(cloud)
    if rules:
        from fournines.ops.watch.rules import rules as rules_of

        typer.echo(rules_of(resolved.name, resolved.sla), nl=False)
        return
    from fournines.hosts.fleet import fleet
    from fournines.ops import backups, certs
    from fournines.ops.watch.run import api, watch
    from fournines.ops.watch.serve import Listen
    from fournines.state import State

    try:
        address = Listen.parse(listen)
    except ValueError as error:
        raise typer.BadParameter(str(error), param_hint="--listen") from None
    state = State(resolved.name)
    endpoints, vault = api(resolved, state), state.vault()

    def log(text: str) -> None:
        typer.echo(text, err=True)

    newest = partial(backups.newest_time, resolved, fleet(resolved, state)) if "backup" in resolved.services else None
    watch(resolved, endpoints, address, speed, log, probe or (), lambda: certs.expiries(resolved, vault), newest)
