from __future__ import annotations

from functools import cache, partial
from typing import Annotated

import typer

from fournines.cli.options import CloudOption, ProbeOption, speed_option

TASK = "Operate"


def watch(
    cloud: CloudOption = None,
    listen: Annotated[
        str, typer.Option("--listen", metavar="HOST:PORT", help="Address on which to serve the page and /metrics.")
    ] = "127.0.0.1:9464",
    speed: Annotated[float, speed_option()] = 0.2,
    probe: ProbeOption = None,
    rules: Annotated[
        bool, typer.Option("--rules", help="Print Prometheus rules for the cloud's SLO and exit. Contacts no host.")
    ] = False,
    inspect_every: Annotated[
        int,
        typer.Option(
            "--inspect-every",
            metavar="SECONDS",
            help="Pause between health checks of the hosts while the page is open. 0: no checks.",
        ),
    ] = 60,
) -> None:
    """Probe the cloud; serve a status page and Prometheus metrics.

    Uses the same probes as drills, but only the read-only ones unless --probe adds more.

    The page shows hosts, services, the probes' last hour, and the error budget left this month and year.

    Exit 0: stopped by SIGINT or SIGTERM. 7: the prober died.
    """
    from fournines.cli.clouds import load

    resolved = load(cloud)
    if rules:
        from fournines.ops.watch.rules import rules as rules_of

        typer.echo(rules_of(resolved.name, resolved.sla), nl=False)
        return
    from fournines.deploy import hardware
    from fournines.deploy.inspect import check_health
    from fournines.hosts.fleet import fleet
    from fournines.ops import backups, certs
    from fournines.ops.watch.inspector import Inspector
    from fournines.ops.watch.run import api, watch
    from fournines.ops.watch.serve import Listen
    from fournines.state import State

    try:
        address = Listen.parse(listen)
    except ValueError as error:
        raise typer.BadParameter(str(error), param_hint="--listen") from None
    if inspect_every and not 10 <= inspect_every <= 3600:
        raise typer.BadParameter("give 10 to 3600 seconds, or 0 for no checks", param_hint="--inspect-every")
    state = State(resolved.name)
    endpoints, vault = api(resolved, state), state.vault()

    def log(text: str) -> None:
        typer.echo(text, err=True)

    newest = partial(backups.newest_time, resolved, fleet(resolved, state)) if "backup" in resolved.services else None
    inspector = None
    if inspect_every:
        known = hardware.recall(resolved, state)
        # On first use, so that the probes run even if there is no access to the hosts.
        hosts = cache(lambda: fleet(known, state))
        inspector = Inspector(known, lambda names: check_health(known, hosts(), names), inspect_every)
    issued = partial(certs.expiries, resolved, vault)
    watch(resolved, endpoints, address, speed, log, probe or (), issued, newest, inspector)
