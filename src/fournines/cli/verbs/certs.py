from __future__ import annotations

import json
from enum import StrEnum
from functools import partial
from typing import Annotated

import typer

from fournines.cli.options import CloudOption, JsonOption

TASK = "Operate"


class Action(StrEnum):
    ROTATE = "rotate"


def certs(
    action: Annotated[
        Action | None,
        typer.Argument(
            help="rotate: replace all keys and certificates except the CA's, on every reachable host and without an "
            "outage. Hosts renew their certificates without it."
        ),
    ] = None,
    cloud: CloudOption = None,
    as_json: JsonOption = False,
) -> None:
    """List the cloud's TLS certificates, or rotate them.

    Exit 0: no certificate has a problem. 1: at least one has, or `rotate` skipped a host.
    """
    from fournines.cli.build import build
    from fournines.cli.clouds import connect
    from fournines.cli.progress import watch
    from fournines.deploy import shared_state, stages
    from fournines.deploy.apply import apply
    from fournines.deploy.inspect import inspect
    from fournines.deploy.lock import cloud_lock
    from fournines.errors import NinesError
    from fournines.events import Event
    from fournines.ops import certs as certificates

    resolved, state, fleet = connect(cloud)
    vault = state.vault()
    skipped = False
    if action is Action.ROTATE:
        with cloud_lock(resolved, state, fleet, "certs rotate"), watch(f"certs rotate {resolved.name}") as observer:
            unreachable = [name for name, view in inspect(resolved, fleet).items() if not view.reachable]
            reachable = {host.name for host in resolved.hosts} - {*unreachable}
            if not reachable:
                raise NinesError(
                    "no host is reachable: no certificate was renewed", "see nines status", code="HOST-UNREACHABLE"
                )
            # If the run is killed after this, the next apply issues the new certificates and rolls them out.
            vault.forget_certificates(certificates.names(resolved))
            if unreachable:
                publish = partial(shared_state.publish, resolved, state, fleet, unreachable)
                apply(stages.renewal(resolved, vault, reachable), fleet, observer, state.journal, checked=publish)
                note = (
                    f"skipped unreachable {', '.join(unreachable)}, and daemons that would have to restart: "
                    "run nines apply later to replace their certificates"
                )
                observer(Event("note", "certs", note))
                skipped = True
            else:
                build(resolved, state, fleet, observer, always_verify=True)
    views = inspect(resolved, fleet)
    found = certificates.of(resolved, vault, views)
    unreachable = [name for name, view in views.items() if not view.reachable]
    typer.echo(json.dumps(found) if as_json else certificates.text(found, unreachable))
    raise typer.Exit(1 if skipped or any(one["problems"] for one in found.values()) else 0)
