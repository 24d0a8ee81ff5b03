from __future__ import annotations

import json
import os
import sys
from typing import Annotated

import typer

from fournines.cli.options import CloudArgument, CloudOption, JsonOption, LimitOption, WipeOption, either

TASK = "Deploy"
DIFFERS = 8


def plan(
    cloud: CloudArgument = None,
    cloud_option: CloudOption = None,
    detailed_exitcode: Annotated[
        bool, typer.Option("--detailed-exitcode", help=f"Exit {DIFFERS} if the plan is not empty.")
    ] = False,
    wipe: WipeOption = None,
    as_json: JsonOption = False,
    limit: LimitOption = None,
) -> None:
    """Show what `apply` would change (a dry run)."""
    from fournines.cli import recovery_key
    from fournines.cli.clouds import connect, selected
    from fournines.deploy import clouds_yaml, stages
    from fournines.deploy.limit import limited
    from fournines.deploy.lock import cloud_lock
    from fournines.deploy.plan import plan as plan_of
    from fournines.deploy.preflight import bmc_checks
    from fournines.ops import regions

    resolved, state, fleet = connect(either(cloud, cloud_option), wipe, gather=True, limit=limit)
    only = selected(resolved, limit)
    # Take the lock: the first plan generates the cloud's secrets, and a concurrent apply would look half done.
    with cloud_lock(resolved, state, fleet, "plan"):
        regions.refresh(resolved, state, lambda text: typer.echo(f"warning: {text}", err=True))
        wanted = stages.stages(resolved, state.vault())
        if only:
            typer.echo(f"limited to {len(only)} of {len(resolved.hosts)} hosts", err=True)
            wanted = limited(resolved, wanted, fleet, only)
        found = plan_of(wanted, fleet, bmc_checks(fleet, {*fleet} - only if only else ()))
    if recovery_key.is_missing(resolved, state):
        typer.echo(f"warning: {resolved.name} has no recovery key, so up and apply need --recovery-key FILE", err=True)
    for warning in found.warnings:
        typer.echo(f"warning: {warning}", err=True)
    if address_warning := clouds_yaml.address_change_warning(resolved, state):
        typer.echo(address_warning, err=True)
    if as_json:
        typer.echo(json.dumps(found.as_json()))
    else:
        colored = sys.stdout.isatty() and not os.environ.get("NO_COLOR")
        typer.echo(color_diff(str(found)) if colored else str(found), nl=False, color=colored)
    if detailed_exitcode and not found.empty:
        raise typer.Exit(DIFFERS)


def color_diff(text: str) -> str:
    """Color a plan's text. Its diff lines are indented by four spaces."""
    colors = {"+": typer.colors.GREEN, "-": typer.colors.RED, "@": typer.colors.CYAN}
    lines = text.splitlines()
    for number, line in enumerate(lines):
        if line.startswith("    ") and line[4:5] in colors:
            lines[number] = typer.style(line, fg=colors[line[4]])
        elif not line.startswith("    "):
            lines[number] = typer.style(line, bold=True)
    return "\n".join(lines) + "\n"
