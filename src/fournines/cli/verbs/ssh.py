from __future__ import annotations

import os
import sys
from typing import Annotated

import typer

from fournines.cli import completion
from fournines.cli.options import CloudOption, lower_case

TASK = "Operate"

# Everything after the host belongs to the remote command, including options.
CONTEXT = {"allow_interspersed_args": False}


def ssh(
    host: Annotated[
        str,
        typer.Argument(help="A host of the cloud, such as c1.", autocompletion=completion.hosts, callback=lower_case),
    ],
    command: Annotated[
        list[str] | None,
        typer.Argument(help="The command [default: a login shell]. A single argument is run by a shell, as with ssh."),
    ] = None,
    cloud: CloudOption = None,
) -> None:
    """Log in to a host, or run a command on it."""
    from fournines.cli.clouds import connect
    from fournines.cli.clouds import host as find_host
    from fournines.deploy import audit
    from fournines.hosts import Remote

    words = command or []
    if words[:1] == ["--"]:
        words = words[1:]
    elif words and words[0].startswith("-"):
        # A `--cloud` here would be ignored, and the command would run in the default cloud.
        raise typer.BadParameter(f"{words[0]} must come before the host: nines ssh {words[0]} ... {host}")
    resolved, state, fleet = connect(cloud)
    words = words or ["bash", "-l"]
    if len(words) == 1:
        words = ["bash", "-c", words[0]]
    target = find_host(fleet, host)
    # Not the command, which may hold a password.
    audit.record(resolved, state, fleet, f"ssh {host}")
    if sys.stdin.isatty() and sys.stdout.isatty():
        # Commands on hosts get a clean environment; without TERM they would assume a dumb terminal.
        words = ["env", f"TERM={os.environ.get('TERM', 'dumb')}", *words]
        argv = target.terminal(words) if isinstance(target, Remote) else target.argv(words)
    else:
        argv = target.argv(words)
    os.execvp(argv[0], argv)  # noqa: S606 - the command takes over the terminal on purpose
