from __future__ import annotations

from typing import Annotated

import typer

from fournines.cli.options import CloudOption, ProbeOption, speed_option


def watch(
    cloud: CloudOption = None,
    listen: Annotated[
        str, typer.Option("--listen", metavar="HOST:PORT", help="Where Prometheus finds /metrics.")
    ] = "127.0.0.1:9464",
    speed: Annotated[float, speed_option()] = 0.2,
    probe: ProbeOption = None,
    rules: Annotated[
        bool, typer.Option("--rules", help="Print Prometheus rules for the cloud's SLA instead; asks no host.")
    ] = False,
) -> None:
    """Ask the cloud for ever, as drills do, for Prometheus. Only reads, unless more is requested by --probe.

    Ends at SIGINT or SIGTERM, with exit 0. 7: the prober died.
    """
    from fournines.cli.clouds import load

    resolved = load(cloud)
    if rules:
        from fournines.ops.watch.rules import rules as rules_of

        typer.echo(rules_of(resolved.name, resolved.sla), nl=False)
        return
    from fournines.ops import certs
    from fournines.ops.watch.run import api, watch
    from fournines.ops.watch.serve import Listen
    from fournines.state import State

    try:
        where = Listen.parse(listen)
    except ValueError as error:
        raise typer.BadParameter(str(error), param_hint="--listen") from None
    state = State(resolved.name)
    at, vault = api(resolved, state), state.vault()

    def tell(text: str) -> None:
        typer.echo(text, err=True)

    watch(resolved, at, where, speed, tell, probe or (), lambda: certs.expiries(resolved, vault))
