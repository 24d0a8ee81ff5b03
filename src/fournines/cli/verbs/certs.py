from __future__ import annotations

import json
from enum import StrEnum
from typing import Annotated

import typer

from fournines.cli.options import CloudOption, JsonOption


class Action(StrEnum):
    ROTATE = "rotate"


def certs(
    action: Annotated[
        Action | None,
        typer.Argument(
            help="rotate: renew all but the authority's and roll them out without an outage, to all hosts that answer."
        ),
    ] = None,
    cloud: CloudOption = None,
    as_json: JsonOption = False,
) -> None:
    """List the cloud's certificates, or renew them. Exit 0: all that hosts show are good."""
    from fournines.cli.build import build
    from fournines.cli.clouds import connect
    from fournines.cli.progress import watch
    from fournines.deploy import stages
    from fournines.deploy.apply import apply
    from fournines.deploy.inspect import inspect
    from fournines.errors import NinesError
    from fournines.events import Event
    from fournines.ops import certs as certificates

    resolved, state, fleet = connect(cloud)
    vault = state.vault()
    if action is Action.ROTATE:
        with state.lock("certs rotate"), watch(f"certs rotate {resolved.name}") as observer:
            away = [name for name, view in inspect(resolved, fleet).items() if not view.reachable]
            there = {host.name for host in resolved.hosts} - {*away}
            if not there:
                raise NinesError("no host answers: nothing was renewed", "nines status")
            # Killed after this, any later apply makes the new ones and rolls them out.
            vault.forget_certificates(certificates.names(resolved))
            if away:
                apply(stages.renewal(resolved, vault, there), fleet, observer, state.journal)
                later = f"no answer from {', '.join(away)}: once back, nines apply renews those there"
                observer(Event("note", "certs", later))
            else:
                build(resolved, state, fleet, observer, always_prove=True)
    views = inspect(resolved, fleet)
    found = certificates.of(resolved, vault, views)
    away = [name for name, view in views.items() if not view.reachable]
    typer.echo(json.dumps(found) if as_json else certificates.text(found, away))
    raise typer.Exit(1 if any(one["problems"] for one in found.values()) else 0)
