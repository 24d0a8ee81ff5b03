from __future__ import annotations

import json

import typer

from fournines.cli.options import (
    AcceptProblemOption,
    CloudArgument,
    CloudOption,
    JsonOption,
    LimitOption,
    WipeOption,
    WithoutOption,
    either,
)

TASK = "Deploy"


def apply(
    cloud: CloudArgument = None,
    cloud_option: CloudOption = None,
    wipe: WipeOption = None,
    without: WithoutOption = None,
    as_json: JsonOption = False,
    limit: LimitOption = None,
    accept: AcceptProblemOption = None,
) -> None:
    """Change the hosts to match the cloud file.

    Verifies each API if anything changed. Idempotent.
    """
    from fournines.cli.build import build
    from fournines.cli.clouds import connect, selected
    from fournines.cli.progress import watch
    from fournines.deploy.lock import cloud_lock

    resolved, state, fleet = connect(either(cloud, cloud_option), wipe, gather=True, limit=limit)
    only = selected(resolved, limit)
    with cloud_lock(resolved, state, fleet, "apply"), watch(f"apply {resolved.name}") as observer:
        built = build(
            resolved,
            state,
            fleet,
            observer,
            always_verify=False,
            without=without or (),
            only=only,
            accepted=accept or (),
        )
    typer.echo(json.dumps(built.as_json()) if as_json else built.text())
