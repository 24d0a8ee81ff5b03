from __future__ import annotations

import json
import random
import shutil
import sys
from typing import Annotated

import typer

from fournines.cli import completion
from fournines.cli.options import (
    CloudOption,
    ConnectionsOption,
    FailOverBudgetOption,
    FocusOption,
    JsonOption,
    ProbeOption,
    WorkloadOption,
    YesOption,
    speed_option,
)

TASK = "Prove"


def drill(
    fault: Annotated[
        str, typer.Argument(help="The fault, such as power-loss or osd-kill; null injects none and measures noise.")
    ],
    target: Annotated[
        str | None,
        typer.Option(
            "--target",
            "-t",
            metavar="TARGET",
            autocompletion=completion.hosts,
            help="A host, vip, writer, or a selector such as storage:2 or rabbitmq:minority. Some faults have a "
            "default.",
        ),
    ] = None,
    also: Annotated[
        str | None, typer.Option("--also", metavar="FAULT", help="A second fault, injected while the first is active.")
    ] = None,
    also_target: Annotated[
        str | None,
        typer.Option(
            "--also-target",
            metavar="TARGET",
            help="Target of the second fault [default: that fault's own, else the first fault's].",
        ),
    ] = None,
    connections: ConnectionsOption = None,
    probe: ProbeOption = None,
    focus: FocusOption = None,
    fail_over_budget: FailOverBudgetOption = False,
    speed: Annotated[
        float | None, speed_option("1; without --focus, less in a lab with many hosts or slow cores")
    ] = None,
    cloud: CloudOption = None,
    as_json: JsonOption = False,
    workload: WorkloadOption = False,
    seed: Annotated[int | None, typer.Option("--seed", min=0, help="The workload's seed [default: random].")] = None,
    before_heal: Annotated[
        bool, typer.Option("--audit-before-heal", help="Audit the workload while the host is still powered off.")
    ] = False,
    alerts: Annotated[
        bool, typer.Option("--alerts", help="Hold the fault until its alert reaches a receiver, and audit that.")
    ] = False,
    yes: YesOption = False,
) -> None:
    """Inject a fault under load, heal it, and measure the outage.

    On real hosts it asks first, since customers see the same outage.

    Exit 0: every audit is ok. 1: an audit failed or was inconclusive, or a budget was missed with
    --fail-over-budget. 7: the drill is void or could not run.
    """
    from fournines.cli.clouds import connect
    from fournines.cli.confirm import confirm
    from fournines.cli.progress import watch
    from fournines.drills import faults
    from fournines.drills.drill import drill as run
    from fournines.drills.request_rate import default_rate
    from fournines.drills.targets import NO_TARGET
    from fournines.drills.workload import Workload
    from fournines.ops.maintain import in_maintenance

    if not workload and (before_heal or seed is not None):
        raise typer.BadParameter("only with --workload", param_hint="--audit-before-heal" if before_heal else "--seed")
    seed = random.randrange(2**31) if seed is None else seed  # noqa: S311 - not a secret
    chosen = faults.named(fault)
    target = target or chosen.target
    if not target and (chosen.injures or chosen.service):
        raise typer.BadParameter(f"{fault} needs a target, such as a host, vip or writer", param_hint="--target")
    if also:
        other = faults.named(also)
        target = faults.AND.join((target, also_target or other.target or target))
        fault = faults.AND.join((fault, also))
        chosen = faults.named(fault)
    elif also_target:
        raise typer.BadParameter("only with --also", param_hint="--also-target")
    resolved, state, fleet = connect(cloud)
    if resolved.profile.operator_hosts and fault != "null":
        question = f"Inject {fault} into {resolved.name}? Its customers will see any outage."
        confirm(question, yes=yes, code="DRILL-UNCONFIRMED")
    with watch(f"drill {fault} on {resolved.name}") as observer:
        report = run(
            *(resolved, fleet, state, chosen, target or NO_TARGET, observer),
            speed=speed or (1 if focus else default_rate(resolved)),
            aside=lambda views: in_maintenance(resolved, views),
            connections=connections or "fresh",
            requested=probe or (),
            focus=focus,
            workload=Workload(seed, before_heal) if workload else None,
            alerts=alerts,
        )
    if as_json:
        typer.echo(json.dumps(report.as_json()))
    else:
        typer.echo(report.text(min(shutil.get_terminal_size().columns, 120), sys.stdout.isatty()), nl=False)
    raise typer.Exit(report.exit_code or int(fail_over_budget and report.verdict == "missed"))
