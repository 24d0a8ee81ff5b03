"""The work of `nines restore --offsite`: fetch the archive, ask, restore data and databases, converge, and report."""

from __future__ import annotations

import os
import textwrap
import time
from collections.abc import Sequence
from dataclasses import dataclass, replace
from typing import Any

from fournines.cli import restoring
from fournines.cli.bring_up import start_lab
from fournines.cli.build import build
from fournines.cli.clouds import connect, load
from fournines.cli.progress import watch
from fournines.deploy import stages
from fournines.deploy.lock import cloud_lock
from fournines.errors import NinesError
from fournines.hosts.fleet import prepare_hosts
from fournines.ops.maintain.site import Site
from fournines.ops.offsite.job import Problem, listed, require_all_restored, require_configured, require_intact
from fournines.ops.offsite.store import Store
from fournines.ops.offsite.whole import SCOPE, WholeRestore
from fournines.ops.restore import reconcile
from fournines.ops.restore.archive import Archive
from fournines.ops.restore.run import Restored, examine
from fournines.ops.shutdown import guests
from fournines.services.backup.options import recipients
from fournines.services.offsite.options import NAME
from fournines.state import State, age, state_root


@dataclass(frozen=True, slots=True)
class Result:
    databases: restoring.Result
    items: int = 0
    """The disks, images and buckets of the recovery point; 0 if they were not read."""
    lacking: Sequence[Problem] = ()
    guests_down: Sequence[str] = ()
    older: Sequence[Problem] = ()
    held: bool = False

    def require_whole(self) -> None:
        if self.databases.restored is None:
            return
        require_all_restored(self.databases.archive.name, self.lacking, held=self.held)
        if self.guests_down:
            remedy = "see openstack server show ID; then start or evacuate each"
            raise NinesError(f"{len(self.guests_down)} guests did not start", remedy, code="SHUTDOWN-GUESTS-DOWN")

    def as_json(self) -> dict[str, Any]:
        more = {"items": self.items, "lacking": [each.model_dump() for each in self.lacking]}
        older = [each.model_dump() for each in self.older]
        return self.databases.as_json() | more | {"guests_down": [*self.guests_down], "older": older}

    def text(self) -> str:
        if self.databases.restored is None:
            name = self.databases.archive.name
            data = (
                f"all its {self.items} disks, images and buckets are" if self.items else "no host can read its data yet"
            )
            return f"The archive of {name} is intact, and {data}."
        lines = [self.databases.text()]
        if self.older:
            lines.append(listed("Restored from older copies", self.older))
        if self.lacking:
            lines.append(listed("Not restored", self.lacking))
        if self.guests_down:
            lines.append(f"These guests did not start: {', '.join(self.guests_down)}.")
        return "\n".join(lines)


def run(request: restoring.Request, url: str | None, *, skip_damaged: bool, last_good: bool) -> Result:
    """`url`: the store, if not that of the cloud file. Raises NinesError."""
    identities, given = age.read_identities(request.key), request.cloud or os.environ.get("NINES_CLOUD")
    source = (Store.at(url) if url else Store.of(load(given))).archive(request.archive, state_root())
    prepared = restoring.prepared(source, identities, given, find_cloud=bool(url), accepted=request.accept_unverified)
    with prepared as (archive, given):
        require_configured(cloud := load(given))
        if not request.dry_run:
            with (state := State(cloud.name)).lock("restore"), watch(f"hosts of {cloud.name}") as observer:
                start_lab(cloud, state, observer)
        readers = [each.recipient for each in identities]
        return _restore(request, given, archive, readers, skip_damaged=skip_damaged, last_good=last_good)


def _restore(
    request: restoring.Request,
    given: str | None,
    archive: Archive,
    readers: Sequence[str],
    *,
    skip_damaged: bool,
    last_good: bool,
) -> Result:
    cloud, state, fleet = connect(given, gather=True)
    title, without = f"restore {cloud.name}", request.without
    with cloud_lock(cloud, state, fleet, "restore --offsite"):
        with watch(title) as observer:
            site = Site(cloud, fleet, state.vault(), observer)
            situation = examine(site, archive, without, request.removed_cells, half_built=True)
            whole = WholeRestore(site, archive, situation, state.journal, last_good)
            result = restoring.Result(cloud.name, archive, situation)
            if request.dry_run:
                return _check(whole, result)
            loaded = whole.databases_loaded()
        restoring.confirm(_consequences(whole, loaded), yes=request.yes)
        began = time.monotonic()
        with watch(title) as observer:
            whole = replace(whole, site=(site := replace(site, observer=observer)))
            restored = Restored(None, ())
            if not loaded:
                prepare_hosts(cloud, stages.packages_by_host(situation.stages), state, observer, {*without})
                whole.deploy()
            manifest = whole.job.manifest(archive.name)
            whole.job.hold(archive.name, SCOPE)
            lacking = [*manifest.failed, *(whole.images_left_out() if loaded else whole.import_images(manifest))]
            if not loaded:
                if lacking and not skip_damaged:
                    # The cloud may be in use, and must not be left without backups.
                    if situation.database_up:
                        whole.unmark()
                    whole.job.unhold(archive.name, SCOPE)
                    require_intact(archive.name, lacking)
                keys = None if request.discard else sorted({*readers, *recipients(cloud, site.vault)})
                restored = whole.load_databases(manifest, keys)
            try:
                running = whole.running_guests()
                lacking += [each for each in whole.import_buckets(manifest) if each not in lacking]
                build(cloud, state, fleet, observer, always_verify=True, without=without)
                restored = replace(restored, repairs=[*restored.repairs, *reconcile.online(site, restored.corrections)])
                down = guests.await_running(site.without(without), running) if running else []
            except NinesError as error:
                error.remedy = "; ".join(filter(None, (error.remedy, "the same nines restore continues")))
                # No later run could tell what was locked or lost.
                site.note(NAME, restoring.report(restored, situation))
                raise
            if not lacking:
                whole.job.unhold(archive.name, SCOPE)
            whole.unmark()
    result = replace(result, restored=restored, found=restored.differences, seconds=time.monotonic() - began)
    return Result(
        result, len(manifest.items), [*lacking, *manifest.skipped], down, manifest.aged(manifest.items), bool(lacking)
    )


def _check(whole: WholeRestore, result: restoring.Result) -> Result:
    if whole.job.host in whole.situation.new_hosts:
        return Result(result)
    manifest = whole.job.manifest(whole.archive.name)
    require_intact(manifest.name, [*manifest.failed, *manifest.problems(whole.job.on_items("check", manifest.name))])
    return Result(result, len(manifest.items), manifest.skipped)


def _consequences(whole: WholeRestore, loaded: bool) -> str:
    name, situation = whole.site.cloud.name, whole.situation
    if loaded:
        return f"The interrupted restore of {name} continues; its databases stay as they are."
    lost = ", ".join(f"{kind}: {count}" for kind, count in situation.lost.items())
    lines = [
        f"{name} is restored as of {whole.archive.time} UTC. Disks, images and objects that exist are kept.",
        *["It has databases. They are replaced, and the APIs are down meanwhile."] * situation.database_up,
        *[f"Created since, and then unknown to the cloud: {lost}."] * bool(lost),
        "The old hosts must stay off: they have the same addresses, and would write to the same store.",
    ]
    return "\n".join(textwrap.fill(line, 80) for line in lines)
