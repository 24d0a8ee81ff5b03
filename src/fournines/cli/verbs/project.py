from __future__ import annotations

import json
import shlex
from dataclasses import asdict
from ipaddress import IPv4Network
from typing import Annotated, Literal

import typer

from fournines.cli.options import CloudOption, JsonOption

TASK = "Serve"
_LONGEST_PREFIX = 28


def project(
    action: Annotated[Literal["add"], typer.Argument(metavar="add", help="Create the project.")],
    name: Annotated[str, typer.Argument(help="Of the project, its user, its network and its router.")],
    cidr: Annotated[
        str, typer.Option("--cidr", metavar="CIDR", help="The addresses of its network.")
    ] = "192.168.0.0/24",
    external: Annotated[
        str | None,
        typer.Option("--external", metavar="NETWORK", help="The external network of a new router. Default: the first."),
    ] = None,
    cloud: CloudOption = None,
    as_json: JsonOption = False,
) -> None:
    """Add a customer's project with a network and a login.

    Creates a project, a user with the role member, a network behind a router to the external network, and a
    clouds.yaml for that user. Idempotent. If the clouds.yaml was deleted, the user gets a new password.
    """
    from fournines.cli.clouds import load
    from fournines.cli.progress import watch
    from fournines.clients.start.external import choose
    from fournines.clients.start.project import NAME, add
    from fournines.errors import NinesError
    from fournines.state import State

    if not NAME.fullmatch(name):
        text = f"{name!r}: use up to 64 letters, digits and _ . -, beginning with a letter or digit"
        raise typer.BadParameter(text, param_hint="NAME")
    try:
        network = IPv4Network(cidr)
    except ValueError as error:
        raise typer.BadParameter(f"{error}; write a network such as 10.0.0.0/24", param_hint="--cidr") from error
    if network.prefixlen > _LONGEST_PREFIX:
        raise typer.BadParameter(f"{cidr} is too small; use /{_LONGEST_PREFIX} or larger", param_hint="--cidr")
    resolved = load(cloud)
    if external is not None:
        try:
            choose(resolved, external)
        except NinesError as error:
            raise typer.BadParameter(f"{error.message}; {error.remedy}", param_hint="--external") from error
    state = State(resolved.name)
    with state.lock("project add"), watch(f"project add {name}") as observer:
        added = add(resolved, state, name, network, observer, external)
    if as_json:
        typer.echo(json.dumps(asdict(added) | {"cloud": resolved.name}, default=str))
        return
    has = f"a user, and a network {added.cidr} behind a router" if added.cidr else "a user"
    typer.echo(
        f"The project {name} has {has}.\n"
        f"Its login, also for the dashboard at {resolved.public_url('horizon').removesuffix(':443')}/:\n"
        f"  export OS_CLIENT_CONFIG_FILE={shlex.quote(str(added.clouds_yaml))}\n"
        f"  openstack --os-cloud {name} flavor list"
    )
