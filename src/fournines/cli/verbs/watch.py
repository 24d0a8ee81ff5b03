from __future__ import annotations

import time
from functools import cache, partial
from typing import TYPE_CHECKING, Annotated

import typer

from fournines.cli.options import CloudOption, ProbeOption, speed_option

if TYPE_CHECKING:
    from fournines.model.cloud import Cloud
    from fournines.ops.watch.alerts import AlertReader
    from fournines.ops.watch.inspector import Inspector
    from fournines.ops.watch.os_cloud import OsCloud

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
    os_cloud: Annotated[
        str | None,
        typer.Option(
            "--os-cloud", metavar="NAME", help="Watch this cloud of your clouds.yaml instead. Any member can."
        ),
    ] = None,
    sla: Annotated[
        float | None, typer.Option("--sla", metavar="PERCENT", help="The SLO for --os-cloud [default: 99.99].")
    ] = None,
    writes: Annotated[bool, typer.Option("--writes", help="Also create, read and delete small resources.")] = False,
    s3: Annotated[bool, typer.Option("--s3", help="Also write and read an S3 object.")] = False,
    canary: Annotated[
        str | None,
        typer.Option("--canary", metavar="SERVER[:PORT]", help="Also connect to this guest [default port: 22]."),
    ] = None,
    report: Annotated[
        str | None, typer.Option("--report", metavar="YYYY-MM", help="Print that month's SLA report as CSV and exit.")
    ] = None,
) -> None:
    """Probe the cloud; serve a status page and Prometheus metrics.

    Only reads, unless --writes, --s3 or --probe adds more.

    The page shows alerts, capacity, hosts, the probes' last hour, the error budget, and monthly SLA reports.

    Exit 0: stopped by SIGINT or SIGTERM. 1: the credentials of --os-cloud were rejected. 7: the prober died.
    """
    from fournines.cli.clouds import load
    from fournines.clients.prober.selection import with_member
    from fournines.hosts.fleet import fleet
    from fournines.ops import backups, certs
    from fournines.ops.watch.canaries import prepared
    from fournines.ops.watch.os_cloud import OsCloud, discover
    from fournines.ops.watch.rules import rules as rules_of
    from fournines.ops.watch.run import api, watch
    from fournines.ops.watch.serve import Listen
    from fournines.state import State

    if os_cloud is not None and (cloud or probe or not os_cloud):
        raise typer.BadParameter("takes a name, and neither --cloud nor --probe", param_hint="--os-cloud")
    if sla is not None and not (os_cloud and 50 <= sla < 100):
        raise typer.BadParameter("only with --os-cloud, and from 50 to below 100", param_hint="--sla")
    resolved = OsCloud.named(os_cloud, (sla or 99.99) / 100) if os_cloud else load(cloud)
    if rules or report is not None:
        typer.echo(rules_of(resolved.name, resolved.sla) if report is None else _report(resolved, report), nl=False)
        return
    try:
        address = Listen.parse(listen)
    except ValueError as error:
        raise typer.BadParameter(str(error), param_hint="--listen") from None
    if inspect_every and not 10 <= inspect_every <= 3600:
        raise typer.BadParameter("give 10 to 3600 seconds, or 0 for no checks", param_hint="--inspect-every")
    state = State(resolved.name)
    endpoints = discover(str(os_cloud)) if isinstance(resolved, OsCloud) else api(resolved, state)
    if s3 and not isinstance(resolved, OsCloud):
        endpoints = with_member(endpoints, resolved, state.vault())
    endpoints, canaries = prepared(endpoints, listen, writes=writes, s3=s3, guest=canary)
    run = partial(watch, resolved, endpoints, address, speed, _log, canaries=canaries)
    if isinstance(resolved, OsCloud):
        run()
        return
    newest = partial(backups.newest_time, resolved, fleet(resolved, state)) if "backup" in resolved.services else None
    inspector = _inspector(resolved, inspect_every) if inspect_every else None
    run(probe or (), partial(certs.expiries, resolved, state.vault()), newest, inspector, alerts=_alerts(resolved))


def _log(text: str) -> None:
    typer.echo(text, err=True)


def _inspector(cloud: Cloud, every_s: int) -> Inspector:
    from fournines.deploy import hardware
    from fournines.deploy.inspect import check_health
    from fournines.hosts.fleet import fleet
    from fournines.ops.watch.inspector import Inspector
    from fournines.state import State

    known = hardware.recall(cloud, state := State(cloud.name))
    # On first use, so that the probes run even if there is no access to the hosts.
    hosts = cache(lambda: fleet(known, state))
    return Inspector(known, lambda names: check_health(known, hosts(), names), every_s)


def _alerts(cloud: Cloud | OsCloud) -> AlertReader | None:
    from fournines.hosts.fleet import fleet
    from fournines.ops.alerts.client import Alerting, deployed
    from fournines.ops.watch.alerts import AlertReader
    from fournines.ops.watch.os_cloud import OsCloud
    from fournines.state import State

    if isinstance(cloud, OsCloud) or not deployed(cloud):
        return None
    return AlertReader(Alerting(cloud, fleet(cloud, State(cloud.name))))


def _report(cloud: Cloud | OsCloud, month: str) -> str:
    from fournines.ops.watch import sla
    from fournines.ops.watch.run import history_folder

    try:
        period = sla.month_named(month, now := time.time())
    except ValueError as error:
        raise typer.BadParameter(str(error), param_hint="--report") from None
    alerts = reader.alerting.history if (reader := _alerts(cloud)) else None
    report = sla.report(history_folder(cloud), period, cloud.sla, now, alerts)
    for warning in report.warnings:
        _log(f"warning: {warning}")
    return report.as_csv()
