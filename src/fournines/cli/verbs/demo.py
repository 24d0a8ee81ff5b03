from __future__ import annotations

import json
from collections import Counter
from dataclasses import asdict
from typing import TYPE_CHECKING, Annotated

import typer

from fournines.cli.options import CloudArgument, CloudOption, JsonOption, either

if TYPE_CHECKING:
    from fournines.model.cloud import Cloud
    from fournines.state import State

TASK = "Serve"


def demo(
    cloud: CloudArgument = None,
    cloud_option: CloudOption = None,
    delete: Annotated[
        bool, typer.Option("--delete", help="Delete the demo guest, the population and their resources.")
    ] = False,
    populate: Annotated[
        bool, typer.Option("--populate", help="Create sample customers instead, with resources in many states.")
    ] = False,
    audit: Annotated[
        bool, typer.Option("--audit", help="Compare the population with its manifest; exit 1 if it differs.")
    ] = False,
    as_json: JsonOption = False,
) -> None:
    """Start a demo guest (VM) and wait until it responds.

    The guest has a volume, a network behind a router, and a floating IP. Also creates an image, a security group, a
    key pair and a bucket; with Octavia, a load balancer and two guests behind it. Idempotent.

    To rehearse an operation with customers in the cloud, run --populate before it and --audit after it.
    """
    from fournines.cli.clouds import load
    from fournines.cli.progress import watch
    from fournines.clients.demo.build import build
    from fournines.clients.demo.remove import remove
    from fournines.clients.populate import Population
    from fournines.state import State

    if delete + populate + audit > 1:
        raise typer.BadParameter("choose one of them", param_hint="--delete, --populate, --audit")
    resolved = load(either(cloud, cloud_option))
    state = State(resolved.name)
    if populate or audit:
        (_populate if populate else _audit)(resolved, state, as_json=as_json)
        return
    with state.lock("demo"), watch(f"demo {resolved.name}") as observer:
        if delete:
            # First, because its routers use the demo's external network.
            Population(resolved, state, observer).remove()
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


def _populate(cloud: Cloud, state: State, *, as_json: bool) -> None:
    from fournines.cli.progress import watch
    from fournines.clients.populate import Population

    with state.lock("demo --populate"), watch(f"populate {cloud.name}") as observer:
        population = Population(cloud, state, observer)
        resources = population.build()
    if as_json:
        typer.echo(json.dumps({"cloud": cloud.name, "manifest": str(population.file), "resources": resources}))
        return
    counts = Counter(key.partition("/")[0] for key in resources)
    summary = ", ".join(f"{count} {kind}{'s' * (count > 1)}" for kind, count in counts.items())
    typer.echo(f"{cloud.name} is populated: {summary}.\n  nines demo --audit    # compares them with {population.file}")


def _audit(cloud: Cloud, state: State, *, as_json: bool) -> None:
    from fournines.cli.progress import watch
    from fournines.clients.populate import Population

    with watch(f"audit {cloud.name}") as observer:
        population = Population(cloud, state, observer)
        differences, checked = population.audit(), len(population.manifest())
    if as_json:
        listed = [asdict(each) for each in differences]
        typer.echo(json.dumps({"cloud": cloud.name, "ok": not listed, "checked": checked, "differences": listed}))
    else:
        typer.echo("\n".join(map(str, differences)) or f"All {checked} resources match the manifest.")
    if differences:
        raise typer.Exit(1)
