from __future__ import annotations

import json
import shutil
import textwrap
from dataclasses import asdict
from typing import Annotated

import typer

from fournines.cli.options import CloudOption, JsonOption

TASK = "Operate"


def alerts(
    test: Annotated[bool, typer.Option("--test", help="Send a test alert to every receiver.")] = False,
    rules: Annotated[bool, typer.Option("--rules", help="Print the rules, for your own Prometheus.")] = False,
    targets: Annotated[bool, typer.Option("--targets", help="Print the targets, for its file_sd_configs.")] = False,
    cloud: CloudOption = None,
    as_json: JsonOption = False,
) -> None:
    """List the firing alerts and the capacity left.

    Exit 1: an alert is firing that is not inhibited, or a test alert was not delivered.
    """
    from fournines.cli.clouds import connect
    from fournines.ops.alerts.client import Alerting
    from fournines.ops.watch.page.formatting import usage
    from fournines.services.monitoring import NAME
    from fournines.services.monitoring.rules import rules as rules_of
    from fournines.services.monitoring.targets import targets as targets_of

    if test + rules + targets > 1:
        raise typer.BadParameter("give only one of --test, --rules and --targets")
    resolved, _, fleet = connect(cloud)
    if (rules or targets) and NAME in resolved.services:
        typer.echo(json.dumps(rules_of(resolved.name) if rules else targets_of(resolved), indent=1))
        return
    alerting = Alerting(resolved, fleet)
    if test:
        typer.echo("waiting for the deliveries", err=True)
        errors = alerting.test()
        data, bad = {"errors": errors}, any(errors.values())
        lines = [f"{name}: {error or 'delivered'}" for name, error in errors.items()]
    else:
        found = alerting.overview()
        data, loud = asdict(found), [each for each in found.alerts if not each["cause"]]
        lines = [*dict.fromkeys(f"{it['severity']} {it['code']}: {it['summary']}" for it in loud)]
        lines += [f"{len(loud)} alerts firing, {len(found.alerts) - len(loud)} inhibited"]
        lines += [f"{name}: {usage(name, **figures)}" for name, figures in found.capacity.items()]
        bad = bool(loud)
    text = "\n".join(textwrap.fill(it, shutil.get_terminal_size().columns, subsequent_indent="  ") for it in lines)
    typer.echo(json.dumps({"cloud": resolved.name, **data}) if as_json else text)
    raise typer.Exit(int(bad))
