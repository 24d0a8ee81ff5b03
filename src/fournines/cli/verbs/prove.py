from __future__ import annotations

import json
import random
import re
import sys
from typing import Annotated

import typer

from fournines.cli.options import (
    CloudOption,
    ConnectionsOption,
    FailOverBudgetOption,
    FocusOption,
    JsonOption,
    ProbeOption,
    WorkloadOption,
    YesOption,
)

TASK = "Prove"
_UNITS = {"s": 1, "m": 60, "h": 3600, "d": 86400}


def duration(text: str) -> float:
    """Parses `90s`, `30m`, `8h` or `2d` into seconds. Raises BadParameter."""
    found = re.fullmatch(r"(\d+(?:\.\d+)?)([smhd])", text.strip())
    if not found or not float(found[1]):
        raise typer.BadParameter(f"{text!r} is not a duration such as 90s, 30m, 8h, 2d")
    return float(found[1]) * _UNITS[found[2]]


def _listed(text: str | None) -> list[str]:
    return [word.strip() for word in (text or "").split(",") if word.strip()]


def prove(
    time: Annotated[
        float | None,
        typer.Option("--for", metavar="TIME", parser=duration, help="Run for this long, such as 90s, 30m, 8h, 2d."),
    ] = None,
    drills: Annotated[int | None, typer.Option("--drills", "-n", min=1, help="Run this many drills.")] = None,
    seed: Annotated[
        int | None, typer.Option("--seed", min=0, help="Random seed, for a reproducible campaign [default: random].")
    ] = None,
    faults: Annotated[
        str | None,
        typer.Option("--faults", metavar="A,B,C", help="Only these faults [default: all that the cloud supports]."),
    ] = None,
    classes: Annotated[
        str | None,
        typer.Option(
            "--classes",
            metavar="A,B,C",
            help="Only faults of these classes, such as osd-loss or O, each class equally often.",
        ),
    ] = None,
    double: Annotated[
        bool, typer.Option("--double", help="Inject a second, simultaneous fault in some drills.")
    ] = False,
    connections: ConnectionsOption = None,
    probe: ProbeOption = None,
    focus: FocusOption = None,
    fail_over_budget: FailOverBudgetOption = False,
    resume: Annotated[bool, typer.Option("--resume", help="Resume the newest unfinished campaign.")] = False,
    cloud: CloudOption = None,
    as_json: JsonOption = False,
    workload: WorkloadOption = False,
    yes: YesOption = False,
) -> None:
    """Run a campaign of random drills and save the evidence.

    The seed determines each drill's fault, target, timing and load. Every drill waits for a healthy cloud. The first
    violation ends the campaign and leaves the cloud untouched for inspection. Ctrl-C heals; --resume continues.

    On real hosts it asks first, since customers see the same outages.

    Exit 0: success. 1: a violation, an inconclusive audit, stopped early, or a missed budget with --fail-over-budget.
    7: no drill was conclusive.
    """
    from fournines.cli.clouds import connect
    from fournines.cli.confirm import confirm
    from fournines.cli.ticker import ticker
    from fournines.drills.campaign import text
    from fournines.drills.campaign.outcome import Outcome
    from fournines.drills.campaign.prepare import CampaignCloud
    from fournines.drills.campaign.run import Limits
    from fournines.drills.campaign.tally import tallies
    from fournines.model import find_cloud
    from fournines.model.site import without_url_passwords

    if resume and any((time, drills, seed is not None, faults, classes, double, connections, probe, focus, workload)):
        raise typer.BadParameter("a resumed campaign keeps its original options", param_hint="--resume")
    if not resume and not (time or drills):
        raise typer.BadParameter("a limit is required, such as --for 8h or --drills 300", param_hint="--for")
    resolved, state, fleet = connect(cloud)
    if resolved.profile.operator_hosts:
        question = f"Inject random faults into {resolved.name}? Its customers will see any outage."
        confirm(question, yes=yes, code="DRILL-UNCONFIRMED")
    file = find_cloud(cloud)
    spec = without_url_passwords(file.read_text(encoding="utf-8"))
    out = sys.stderr if as_json else sys.stdout

    with ticker(sys.stderr) as (observer, echo):
        site = CampaignCloud(resolved, fleet, state, observer)
        if resume:
            folder = site.resume()
        else:
            seed = random.randrange(2**31) if seed is None else seed  # noqa: S311 - not a secret
            limits = Limits(drills, time)
            folder = site.begin(
                spec,
                limits,
                seed,
                _listed(faults),
                double,
                connections or "fresh",
                probe or (),
                _listed(classes),
                focus,
                workload,
            )
        header = folder.header
        what = f"seed {header.seed}, {resolved.fidelity}, {header.connections} connections"
        what += f", focus: {header.focus}" if header.focus else ""
        echo(f"campaign {folder.path.name} of {resolved.name}, {what}", out)
        echo(text.heading(), out)

        def on_outcome(outcome: Outcome) -> None:
            echo(text.line(outcome), out)

        def changed() -> bool:
            try:
                return without_url_passwords(file.read_text(encoding="utf-8")) != spec
            except (OSError, ValueError):
                return False  # half written or deleted, so it cannot have been applied

        try:
            ending = site.campaign(folder, on_outcome, changed)()
        except KeyboardInterrupt as interrupt:
            healed = "not healed" if interrupt.__cause__ else "healed"
            echo(f"{healed}; continue with nines prove --resume", sys.stderr)
            raise
    outcomes = list(folder.outcomes)
    if as_json:
        data = {
            "campaign": str(folder.path),
            "cloud": resolved.name,
            "fidelity": header.fidelity,
            "connections": header.connections,
            "focus": header.focus,
            "seed": header.seed,
            "ended": ending.how != "stopped",
            "why": ending.why,
            "not_possible": [each.model_dump(mode="json") for each in header.not_possible],
            "kinds": [each.as_json() for each in tallies(outcomes)],
            "drills": [each.as_json() for each in outcomes],
        }
        typer.echo(json.dumps(data))
    else:
        typer.echo("\n" + text.summary(outcomes, header.not_possible, ending, str(folder.path)))
    raise typer.Exit(ending.exit_code(outcomes) or int(fail_over_budget and any(each.over_budget for each in outcomes)))
