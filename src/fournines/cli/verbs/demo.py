from __future__ import annotations

import json
from dataclasses import asdict
from typing import Annotated

import typer

from fournines.cli.options import CloudArgument, CloudOption, JsonOption, either


def demo(
    cloud: CloudArgument = None,
    cloud_option: CloudOption = None,
    delete: Annotated[bool, typer.Option("--delete", help="Delete the guest and the demo's other resources.")] = False,
    as_json: JsonOption = False,
) -> None:
    """Start a demo guest (VM) and wait until it responds.

    The guest has a volume, a network behind a router, and a floating IP. Also creates an image, a security group, a
    key pair and a bucket; with Octavia, a load balancer and two guests behind it. Idempotent.
    """
    from fournines.cli.clouds import load
    from fournines.cli.progress import watch
    from fournines.clients.demo.build import build
    from fournines.clients.demo.remove import remove
    from fournines.state import State

    resolved = load(either(cloud, cloud_option))
    state = State(resolved.name)
    with state.lock("demo"), watch(f"demo {resolved.name}") as observer:
        if delete:
            remove(resolved, state, observer)
            return
        found = build(resolved, state, observer)
    if as_json:
        typer.echo(json.dumps(asdict(found) | {"cloud": resolved.name, "url": found.url}))
        return
    typer.echo(
        f"{found.status.hostname} on {found.host} responded after {found.seconds:.1f} s.\n"
        f"  curl {found.url}\n"
        f"  openstack --os-cloud {resolved.name} console log show nines-demo"
    )
    if found.balancer:
        typer.echo(f"  curl http://{found.balancer}/    # the load balancer")
