"""The work of `nines backup --offsite`. It may take days, so it does not hold the cloud's lock; the job has its own.

Each function raises NinesError.
"""

from __future__ import annotations

import contextlib
import json
from collections.abc import Generator
from dataclasses import asdict
from typing import Any

import typer

from fournines.cli.clouds import connect
from fournines.cli.progress import watch
from fournines.errors import NinesError
from fournines.ops import backups
from fournines.ops.maintain.site import Site
from fournines.ops.offsite import contents
from fournines.ops.offsite.job import Job, Point, Problem, choose, listed, project_id, require_configured


@contextlib.contextmanager
def _job(given: str | None) -> Generator[Job]:
    cloud, state, fleet = connect(given)
    require_configured(cloud)
    with watch(f"off-site backup of {cloud.name}") as observer:
        site = Site(cloud, fleet, state.vault(), observer)
        yield Job(site, backups.choose(site))


def list_points(given: str | None, *, as_json: bool) -> None:
    with _job(given) as job:
        points = job.points()
    name = job.site.cloud.name
    if as_json:
        typer.echo(json.dumps({"cloud": name, "points": [asdict(each) for each in points]}))
        return
    for each in points:
        typer.echo(f"{each.name}  {'complete' if each.complete else 'incomplete'}{', held' if each.held else ''}")
    if not points:
        typer.echo(f"{name} has no recovery point")


def show(given: str | None, point: str, project: str | None, *, as_json: bool) -> None:
    with _job(given) as job:
        manifest = job.manifest(choose(job.points(), point).name)
        rows = contents.rows(manifest, job.run("tests"))
    if project:
        known = {each.subject.project: "" for each in rows if each.subject.project} | manifest.projects
        owner = project_id(known, project, manifest.name)
        rows = [each for each in rows if each.subject.project == owner or each.subject.kind == "all"]
    if as_json:
        found = {"cloud": job.site.cloud.name, "point": manifest.name, "projects": manifest.projects}
        complete = not manifest.failed and not manifest.skipped
        typer.echo(json.dumps(found | {"complete": complete, "items": [each.as_json() for each in rows]}))
    else:
        typer.echo(contents.text(manifest, rows))


def release(given: str | None, point: str, *, as_json: bool) -> None:
    with _job(given) as job:
        name = choose(job.points(), point).name
        job.run("unhold", name)
    data = {"cloud": job.site.cloud.name, "released": name}
    typer.echo(json.dumps(data) if as_json else f"{name} expires like the other recovery points.")


def take(given: str | None, *, as_json: bool) -> None:
    with _job(given) as job:
        taken: dict[str, Any] = job.run("take")
    name = job.site.cloud.name
    failed = [Problem.model_validate(each) for each in taken["failed"]]
    skipped = [Problem.model_validate(each) for each in taken["skipped"]]
    verified: dict[str, Any] = taken["verified"] or {"failed": []}
    different = [Problem.model_validate(each) for each in verified["failed"]]
    lines = [
        f"{name} as of {Point(taken['name'], taken['time'], not failed).when}: {taken['name']}",
        f"{taken['items']} disks, images and buckets;"
        f" read {taken['bytes_read'] / 1e6:.1f} MB, sent {taken['bytes_sent'] / 1e6:.1f} MB.",
    ]
    if taken["verified"]:
        lines.append(f"The test restore compared {verified['items']} of them, {verified['bytes'] / 1e6:.1f} MB.")
    if skipped:
        lines.append(listed("It is incomplete, since no backup can wholly read", skipped))
    typer.echo(json.dumps({"cloud": name, **taken}) if as_json else "\n".join(lines))
    if failed:
        remedy = "correct the cause, then run it again"
        raise NinesError(listed("the recovery point lacks", failed), remedy, code="OFFSITE-INCOMPLETE")
    if different:
        remedy = "repair the store as in docs/recover/offsite.md, then run it again"
        raise NinesError(listed("the test restore failed for", different), remedy, code="OFFSITE-TEST-FAILED")
