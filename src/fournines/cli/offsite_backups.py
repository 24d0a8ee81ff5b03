"""The work of `nines backup --offsite`."""

from __future__ import annotations

import json
from dataclasses import asdict
from typing import Any

import typer

from fournines.cli.clouds import connect
from fournines.cli.progress import watch
from fournines.errors import NinesError
from fournines.ops import backups
from fournines.ops.maintain.site import Site
from fournines.ops.offsite.job import Job, Point, Problem, listed, require_configured


def run(given: str | None, *, listing: bool, as_json: bool) -> None:
    """It may take days, so it does not hold the cloud's lock; the job has its own. Raises NinesError."""
    cloud, state, fleet = connect(given)
    require_configured(cloud)
    with watch(f"off-site backup of {cloud.name}") as observer:
        site = Site(cloud, fleet, state.vault(), observer)
        job = Job(site, backups.choose(site))
        points = job.points() if listing else []
        taken: dict[str, Any] = {} if listing else job.run("take")
    if listing:
        lines = [f"{each.name}  {'complete' if each.complete else 'incomplete'}" for each in points]
        data = {"cloud": cloud.name, "points": [asdict(each) for each in points]}
        typer.echo(json.dumps(data) if as_json else "\n".join(lines) or f"{cloud.name} has no recovery point")
        return
    failed, skipped = ([Problem.model_validate(each) for each in taken[key]] for key in ("failed", "skipped"))
    lines = [
        f"{cloud.name} as of {Point(taken['name'], taken['time'], not failed).when}: {taken['name']}",
        f"{taken['items']} disks, images and buckets;"
        f" read {taken['bytes_read'] / 1e6:.1f} MB, sent {taken['bytes_sent'] / 1e6:.1f} MB.",
        *[listed("No backup can read", skipped)] * bool(skipped),
    ]
    typer.echo(json.dumps({"cloud": cloud.name, **taken}) if as_json else "\n".join(lines))
    if failed:
        remedy = "correct the cause, then run it again"
        raise NinesError(listed("the recovery point lacks", failed), remedy, code="OFFSITE-INCOMPLETE")
