from __future__ import annotations

import os
from typing import Annotated

import typer

from fournines.cli import completion
from fournines.cli.options import CloudOption

TASK = "Operate"


def logs(
    host: Annotated[str, typer.Argument(help="A host of the cloud, such as c1.", autocompletion=completion.hosts)],
    service: Annotated[str | None, typer.Argument(help="A service, such as galera [default: all].")] = None,
    follow: Annotated[bool, typer.Option("--follow", "-f", help="Keep printing new lines until Ctrl-C.")] = False,
    lines: Annotated[int, typer.Option("--lines", "-n", metavar="N", min=0, help="Print the last N lines.")] = 100,
    cloud: CloudOption = None,
) -> None:
    """Print the journal of a host, or of one service on it."""
    from fournines.cli.clouds import connect
    from fournines.cli.clouds import host as find_host

    resolved, _, fleet = connect(cloud)
    target = find_host(fleet, host)
    units = _units(service, [each for each, placed in resolved.services.items() if resolved.host(host) in placed.hosts])
    command = ["journalctl", "--no-pager", f"--lines={lines}", *(["--follow"] if follow else []), *units]
    argv = target.argv(command)
    os.execvp(argv[0], argv)  # noqa: S606 - replaces this process on purpose


def _units(service: str | None, known: list[str]) -> list[str]:
    from fournines.deploy import base, stages
    from fournines.errors import NinesError
    from fournines.model.cells import service_of
    from fournines.model.spec.problems import suggest
    from fournines.services import catalogue

    # Errors in these stages suggest `nines logs HOST STAGE`, although they are not services.
    if service in (None, base.NAME, stages.LAST):
        return []
    service = next((name for name in known if service_of(name) == service), service)
    if service not in known:
        raise NinesError(
            f"no such service on this host: {service}{suggest(service, known)}", code="LOGS-SERVICE-UNKNOWN"
        )
    return [f"--unit={unit}" for unit in catalogue()[service].log_units]
