from __future__ import annotations

import json
import time
from dataclasses import asdict
from typing import Annotated

import typer

from fournines.cli import completion
from fournines.cli.options import CloudOption, JsonOption, YesOption, lower_case

TASK = "Operate"


def shutdown(
    yes: YesOption = False,
    job_timeout: Annotated[
        int, typer.Option(min=0, metavar="SECONDS", help="How long running operations may take to finish.")
    ] = 900,
    guest_timeout: Annotated[
        int, typer.Option(min=0, metavar="SECONDS", help="How long a guest may take before it is powered off.")
    ] = 300,
    without: Annotated[
        list[str] | None,
        typer.Option(
            metavar="HOST",
            help="Skip a host that does not respond. Repeatable.",
            show_default=False,
            autocompletion=completion.hosts,
            callback=lower_case,
        ),
    ] = None,
    cloud: CloudOption = None,
    as_json: JsonOption = False,
) -> None:
    """Shut the whole cloud down, and power its hosts off.

    Closes the APIs, lets running operations finish, shuts the guests down, and stops the services in order. `nines up`
    starts it again, with the guests that ran before. Nothing is deleted.

    After an interrupted run, repeat it, or go back with `nines up`.
    """
    from fournines.cli.clouds import connect
    from fournines.cli.clouds import host as find_host
    from fournines.cli.confirm import confirm
    from fournines.cli.progress import watch
    from fournines.deploy.lock import cloud_lock
    from fournines.ops.maintain.site import Site
    from fournines.ops.shutdown import run, summary

    resolved, state, fleet = connect(cloud)
    skipped = [find_host(fleet, name).name for name in without or ()]
    title = f"shutdown {resolved.name}"
    with cloud_lock(resolved, state, fleet, title):
        with watch(title) as observer:
            site = run.reachable(Site(resolved, fleet, state.vault(), observer), skipped)
        if hosts := run.live_hosts(site):
            typer.echo("\n".join(summary.impact(site)), err=True)
            confirm("Shut down?", yes=yes, code="SHUTDOWN-UNCONFIRMED")
        began = time.monotonic()
        with watch(title) as observer:
            site = Site(site.cloud, fleet, site.vault, observer)
            outcome = run.shut_down(site, run.Timeouts(job_timeout, guest_timeout))
    seconds = round(time.monotonic() - began, 3)
    if as_json:
        typer.echo(json.dumps({"cloud": resolved.name, "hosts": hosts, **asdict(outcome), "seconds": seconds}))
    else:
        typer.echo("\n".join(summary.result(resolved.name, hosts, outcome, seconds)))
