"""The work of `nines restore --project` and `--volume`: select, check, ask, copy, and report."""

from __future__ import annotations

from collections.abc import Sequence
from contextlib import closing
from dataclasses import dataclass, replace
from typing import Any

from fournines.cli.clouds import connect
from fournines.cli.progress import watch
from fournines.cli.restoring import confirm
from fournines.clients.tempest.api import Api
from fournines.clients.verify.client import failures
from fournines.deploy.lock import cloud_lock
from fournines.errors import NinesError, one_line
from fournines.ops import backups
from fournines.ops.maintain.site import Site, api_read
from fournines.ops.offsite import job as jobs
from fournines.ops.offsite.copies import Copies, is_copyable, is_lost
from fournines.ops.offsite.job import Item, Job, Manifest, Problem


@dataclass(frozen=True, slots=True)
class Request:
    point: str
    cloud: str | None
    project: str | None
    volumes: Sequence[str]
    into: str | None = None
    dry_run: bool = False
    yes: bool = False
    skip_damaged: bool = False
    last_good: bool = False


@dataclass(frozen=True, slots=True)
class Result:
    cloud: str
    point: str
    project: str
    items: Sequence[tuple[Item, str]]
    """Each with its copy's ID, or what was done to a bucket; empty before the restore."""
    lacking: Sequence[Problem]
    restored: bool = False
    older: Sequence[Problem] = ()
    dry_run: bool = False
    held: bool = False
    code: str = "OFFSITE-LEFT-OUT"

    def require_whole(self) -> None:
        if not self.dry_run:
            jobs.require_all_restored(self.point, self.lacking, held=self.held, code=self.code)

    def as_json(self) -> dict[str, Any]:
        items = [{"kind": item.kind, "id": item.id, "name": item.name, "result": done} for item, done in self.items]
        found = {"cloud": self.cloud, "point": self.point, "project": self.project, "restored": self.restored}
        problems = {name: [each.model_dump() for each in getattr(self, name)] for name in ("lacking", "older")}
        return found | {"items": items, **problems}

    def text(self) -> str:
        head = f"{'Restored' if self.restored else 'Intact, and to restore'} into the project {self.project}:"
        lines = [f"{item.label()}{done and f' -> {done}'}" for item, done in self.items] or ["nothing"]
        parts = ["\n  ".join((head, *lines))]
        if self.older:
            parts.append(jobs.listed("From older copies", self.older))
        if self.lacking:
            parts.append(jobs.listed("Not restored", self.lacking))
        return "\n".join(parts)


def run(request: Request) -> Result:
    """Raises NinesError."""
    cloud, state, fleet = connect(request.cloud)
    jobs.require_configured(cloud)
    title = f"restore into {cloud.name}"
    with cloud_lock(cloud, state, fleet, "restore"):
        with (
            watch(title) as observer,
            closing((site := Site(cloud, fleet, state.vault(), observer)).client()) as client,
        ):
            job = Job(site, backups.choose(site), request.last_good)
            admin = Api(cloud, client.sdk.session)
            manifest = job.manifest(jobs.choose(job.points(), request.point).name)
            chosen, owner, failed = _select(request, manifest, admin)
            project = _destination(admin, request.into, owner)
            impossible = _impossible(request, manifest, admin, owner)
            checked = job.on_items("check", manifest.name, chosen)
        damaged = [*failed, *manifest.problems(checked)]
        jobs.require_intact(manifest.name, () if request.skip_damaged else damaged)
        intact = [at for at in chosen if "error" not in checked[at]]
        items = [manifest.items[at] for at in intact]
        result = Result(cloud.name, manifest.name, project, [(each, "") for each in items], [*damaged, *impossible])
        result = replace(result, older=manifest.aged(items), dry_run=request.dry_run)
        if request.dry_run or not intact:
            return result
        confirm(f"{result.text()}\nNothing that exists is changed.", yes=request.yes)
        with watch(title) as observer, closing((site := replace(site, observer=observer)).client()) as client:
            job = replace(job, site=site)
            scope = " ".join(sorted(request.volumes)) or owner
            job.hold(manifest.name, scope)
            done, problems = _copy(Copies(job, manifest, Api(cloud, client.sdk.session), project), intact)
            held = bool(damaged or problems)
            if not held:
                job.unhold(manifest.name, scope)
    result = replace(result, items=done, lacking=[*result.lacking, *problems], restored=True, held=held)
    return replace(result, code="OFFSITE-FAILED") if problems else result


def _impossible(request: Request, manifest: Manifest, admin: Api, owner: str) -> list[Problem]:
    """What the project may have lost, and no restore of a project brings back. Buckets are judged after theirs."""
    if not request.project:
        return []
    why = "a backup of Cinder returns only with the whole cloud"
    found = [Problem.of(each, why) for each in manifest.items if each.kind == "volume backup"]
    copied = {each.id for each in manifest.items if each.kind == "bucket"}
    found += [each for each in manifest.skipped if each.id not in copied]
    own = [each for each in found if each.project == owner]
    return [each for each in own if request.into or api_read(lambda each=each: is_lost(admin, each))]


def _select(request: Request, manifest: Manifest, admin: Api) -> tuple[list[int], str, list[Problem]]:
    """The items' positions, their project, and what of them the backup had failed to copy."""
    items = {at: item for at, item in enumerate(manifest.items) if is_copyable(item)}
    if request.project:
        known = {item.project: "" for item in items.values() if item.project} | manifest.projects
        owner = jobs.project_id(known, request.project, manifest.name)
        own = [at for at, item in items.items() if item.project == owner]
        # Another project gets everything.
        chosen = [at for at in own if request.into or api_read(lambda at=at: is_lost(admin, items[at]))]
        return chosen, owner, [each for each in manifest.failed if each.project == owner or each.kind == "all"]
    chosen = [at for at, item in items.items() if item.id in request.volumes and item.kind in ("volume", "disk")]
    if missing := sorted({*request.volumes} - {items[at].id for at in chosen}):
        why = "".join(f": {each.why}" for each in (*manifest.failed, *manifest.skipped) if each.id == missing[0])
        message = f"{manifest.name} has no volume or guest {missing[0]}{why}"
        remedy = "give an ID, or another recovery point"
        for each in (it for it in manifest.older if it.id == missing[0]):
            remedy = f"--last-good restores its copy {manifest.aged([each])[0].why}"
        raise NinesError(message, remedy, code="OFFSITE-NOT-FOUND")
    if len(owners := {items[at].project or "" for at in chosen}) > 1 and not request.into:
        raise NinesError("the volumes belong to several projects", "restore each on its own", code="OFFSITE-NOT-FOUND")
    return chosen, min(owners), [each for each in manifest.failed if each.id in request.volumes]


def _destination(admin: Api, into: str | None, owner: str) -> str:
    projects = {each["id"]: each["name"] for each in api_read(lambda: admin.all("keystone", "/projects", "projects"))}
    if not into and owner not in projects:
        remedy = "create a project for its data, and name that with --into"
        raise NinesError(f"the project {owner} was deleted", remedy, code="OFFSITE-NOT-FOUND")
    return jobs.project_id(projects, into or owner, "Keystone")


def _copy(copies: Copies, chosen: Sequence[int]) -> tuple[list[tuple[Item, str]], list[Problem]]:
    """One that fails, such as at a quota, does not stop the others."""
    manifest = copies.manifest
    done: list[tuple[Item, str]] = []
    problems: list[Problem] = []
    buckets = [at for at in chosen if manifest.items[at].kind == "bucket"]
    for at in (each for each in chosen if each not in buckets):
        try:
            done.append((manifest.items[at], copies.make(at)))
        except failures() as error:
            problems.append(Problem.of(manifest.items[at], one_line(error)))
    results = copies.job.on_items("import-buckets", manifest.name, buckets, into=copies.project) if buckets else {}
    for at, each in results.items():
        if "error" not in each:
            kept = f"; kept {len(each['kept'])} that were overwritten" if each["kept"] else ""
            done.append((manifest.items[at], f"{each['objects']} objects{kept}"))
        if each.get("created"):
            problems += [it for it in manifest.skipped if it.id == manifest.items[at].id]
    return done, problems + manifest.problems(results)
