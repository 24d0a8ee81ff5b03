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
from fournines.cli.recovery_key import RecoveryKeyOption

TASK = "Deploy"


def apply(
    cloud: CloudArgument = None,
    cloud_option: CloudOption = None,
    wipe: WipeOption = None,
    without: WithoutOption = None,
    as_json: JsonOption = False,
    limit: LimitOption = None,
    accept: AcceptProblemOption = None,
    recovery_key: RecoveryKeyOption = None,
) -> None:
    """Change the hosts to match the cloud file.

    Verifies each API if anything changed. Idempotent.
    """
    from fournines.cli.build import build
    from fournines.cli.clouds import connect, selected
    from fournines.cli.findings import refuse_passwords_in_clear
    from fournines.cli.progress import watch
    from fournines.cli.recovery_key import require
    from fournines.deploy.lock import cloud_lock

    given = either(cloud, cloud_option)
    resolved, state, fleet = connect(given, wipe, gather=True, limit=limit)
    refuse_passwords_in_clear(resolved, given)
    only = selected(resolved, limit)
    with cloud_lock(resolved, state, fleet, "apply"):
        require(resolved, state, recovery_key)
        with watch(f"apply {resolved.name}") as observer:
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
    built.require_guests()
