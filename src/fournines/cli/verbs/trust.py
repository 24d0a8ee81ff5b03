from __future__ import annotations

import json
from typing import Annotated

import typer

from fournines.cli import completion
from fournines.cli.options import CloudOption, JsonOption

TASK = "Deploy"


def trust(
    hosts: Annotated[
        list[str] | None,
        typer.Argument(
            help="Hosts whose key may have changed [default: the hosts without a key].", autocompletion=completion.hosts
        ),
    ] = None,
    yes: Annotated[bool, typer.Option("--yes", help="Trust the keys without a question.")] = False,
    cloud: CloudOption = None,
    as_json: JsonOption = False,
) -> None:
    """Show and pin the SSH host keys of new or reinstalled hosts.

    Keys that your own known_hosts verifies need no confirmation. A changed key is replaced only if you name its host.
    The next `apply` stores the keys in the vault, for all operators. Exits 1 if a host is left without a trusted key.
    """
    from fournines.cli.clouds import connect
    from fournines.cli.clouds import host as find_host
    from fournines.cli.trust import offered_keys, pin
    from fournines.state.host_keys import HostKeys

    resolved, state, fleet = connect(cloud)
    named = [find_host(fleet, name.lower()).name for name in hosts or ()]
    pinned = HostKeys(state.folder).pinned()
    offered = offered_keys(fleet, named or [name for name in fleet if name not in pinned])
    keys = {name: key for name, key in offered.items() if key and (named or key.verdict != "changed")}
    pin(state, keys, yes=yes)
    left = {
        name: f"its key has changed; if it was reinstalled: nines trust {name}" if key else "does not answer on SSH"
        for name, key in offered.items()
        if name not in keys
    }
    if as_json:
        trusted = {name: key.fingerprint for name, key in keys.items()}
        typer.echo(json.dumps({"cloud": resolved.name, "trusted": trusted, "left": left}))
    else:
        lines = [f"trusted: {', '.join(keys)}"] if keys else []
        lines += [f"{name}: {why}" for name, why in left.items()]
        typer.echo("\n".join(lines) or f"{resolved.name}: no host needs a key.")
    if left:
        raise typer.Exit(1)
