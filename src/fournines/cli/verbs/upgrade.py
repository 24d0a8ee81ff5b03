from __future__ import annotations

import json
from dataclasses import asdict
from functools import partial
from typing import Annotated

import typer

from fournines.cli.options import AcceptProblemOption, CloudOption, JsonOption, TolerateOption, WithoutOption

TASK = "Operate"


def upgrade(
    dry_run: Annotated[bool, typer.Option("--dry-run", help="List the packages instead.")] = False,
    tolerate: TolerateOption = 0,
    cloud: CloudOption = None,
    as_json: JsonOption = False,
    without: WithoutOption = None,
    accept: AcceptProblemOption = None,
) -> None:
    """Upgrade OpenStack to the release in site.openstack.

    One service and one host at a time, while probes watch the APIs. There is no downgrade: take a backup first. The
    same command continues an interrupted run, and upgrades a host that --without has skipped.
    """
    from fournines.cli.build import build
    from fournines.cli.clouds import connect
    from fournines.cli.progress import watch
    from fournines.cli.verbs.update import packages
    from fournines.deploy.lock import cloud_lock
    from fournines.ops import guard
    from fournines.ops.maintain.site import Site
    from fournines.ops.rolling import Tolerance
    from fournines.ops.upgrade.run import Upgrader

    resolved, state, fleet = connect(cloud, gather=True)
    with cloud_lock(resolved, state, fleet, "upgrade"), watch(f"upgrade {resolved.name}") as observer:
        upgrader = Upgrader(Site(resolved, fleet, state.vault(), observer).without(without))
        if dry_run:
            found = upgrader.survey()
            lines = [line for name, hosts in found.items() for line in (f"{name}", *packages(hosts))]
            listed = {name: {host: [*map(asdict, own)] for host, own in hosts.items()} for name, hosts in found.items()}
            data = {"pending": listed}
        else:
            converge = partial(build, resolved, state, fleet, observer, always_verify=True, without=without or ())
            done, requests = upgrader.upgrade(state, Tolerance(tolerate, accept or ()), converge)
            lines = [f"Upgraded: {', '.join(done)}", guard.summary(requests)] if done else []
            lines += [f"{host}: skipped; run nines upgrade when it is back." for host in without or () if done]
            data = {"upgraded": done, "requests": requests, "skipped": without or []}
    typer.echo(json.dumps({"cloud": resolved.name, **data}) if as_json else "\n".join(lines) or "Nothing to upgrade.")
