"""The update of a cloud, one host or one batch of compute hosts at a time.

    download -> drain -> install -> restart or reboot -> return to service -> compare status and probes with before

A host on which nothing running uses the updated packages is not drained.
"""

from __future__ import annotations

import json
import time
from collections.abc import Callable, Iterable, Mapping, Sequence
from dataclasses import dataclass
from typing import Any

from fournines.deploy import stages as deploy
from fournines.deploy.transport import run_parallel
from fournines.errors import NinesError
from fournines.events import Event
from fournines.ops.guard import guarded, require_applied
from fournines.ops.maintain import compute, in_maintenance
from fournines.ops.maintain.run import enter, leave
from fournines.ops.maintain.site import Site, api_read
from fournines.ops.update.host import STAGE, HostUpdate
from fournines.ops.update.order import Room, batch, order
from fournines.ops.update.pending import Pending, pending, refuse_new_releases, some
from fournines.parallel import parallel
from fournines.state import State, write_private


@dataclass(frozen=True, slots=True)
class Limits:
    batch: int | None = None
    """Compute hosts at a time. None: a tenth of them."""
    errors: int = 0
    """Failed probe requests that are tolerated for each host or batch."""


@dataclass(frozen=True, slots=True)
class Updated:
    host: str
    packages: int
    drained: bool
    rebooted: bool
    restarted: Sequence[str]
    seconds: float


def survey(site: Site, hosts: Iterable[str]) -> dict[str, Pending]:
    """The hosts that have something to do, in the order of the update. Raises NinesError."""
    site.observer(Event("start", "look", "refreshing the package lists"))
    found = pending(site.fleet, order(site.cloud, [*hosts]))
    site.observer(Event("done", "look", "package lists"))
    return {host: each for host, each in found.items() if each}


def update(
    site: Site, state: State, hosts: Sequence[str], limits: Limits, converge: Callable[[], object]
) -> tuple[list[Updated], dict[str, int]]:
    """Returns the updated hosts, and the probes' requests by outcome. The caller holds the lock. Raises NinesError.

    `converge` applies the cloud file at the end, which runs the schema migrations of new package versions.
    """
    stages, working = deploy.stages(site.cloud, site.vault), state.folder / "update.json"
    # A killed run may have left these in the middle of a reboot.
    interrupted = [name for name in json.loads(working.read_text()) if name in site.fleet] if working.exists() else []
    parallel(lambda name: HostUpdate(site, stages, name).await_boot(), interrupted)
    waiting = survey(site, {*hosts, *interrupted})
    refuse_new_releases(site.cloud, waiting)
    done: list[Updated] = []
    if not waiting and not working.exists():
        return done, {}
    unfinished = [name for name, each in waiting.items() if each.phase]
    if not unfinished:
        require_applied(site, stages)
    with guarded(site, state, limits.errors, ["PATCH-CODE-CHANGED"]) as guard:
        while waiting:
            names = unfinished or _next(site, [*waiting], done, limits)
            write_private(working, json.dumps(names))
            done += _update(site, [HostUpdate(site, stages, name) for name in names], waiting)
            waiting, unfinished = {name: each for name, each in waiting.items() if name not in names}, []
            write_private(working, "[]")
            guard.judge(some(names))
        converge()
        working.unlink()
        return done, guard.probes.counts()


def _next(site: Site, waiting: Sequence[str], done: Sequence[Updated], limits: Limits) -> list[str]:
    """The first compute host goes alone, so that a bad update stops there."""
    cloud = site.cloud
    most = limits.batch or max(1, len(cloud.having("compute")) // 10)
    if most == 1 or not cloud.host(waiting[0]).compute_only or not any(cloud.host(it.host).compute_only for it in done):
        return [waiting[0]]
    return batch(waiting, _rooms(site), most)


def _rooms(site: Site) -> dict[str, Room]:
    sdk = site.client().sdk

    def get(path: str, key: str) -> Any:
        return api_read(lambda: sdk.placement.get(f"/resource_providers{path}", raise_exc=True).json()[key])

    def room(provider: Mapping[str, str]) -> Room:
        inventories = get(f"/{provider['uuid']}/inventories", "inventories")
        # Disks are in Ceph, which every host reports in full.
        used = {kind: n for kind, n in get(f"/{provider['uuid']}/usages", "usages").items() if kind != "DISK_GB"}
        capacity = {kind: (it["total"] - it["reserved"]) * it["allocation_ratio"] for kind, it in inventories.items()}
        return Room(zones[provider["name"]], capacity, used, cells.get(provider["name"]))

    services = api_read(lambda: list(sdk.compute.services(binary=compute.SERVICE)))
    cells = {host.name: host.cell for host in site.cloud.hosts}
    zones = {each.host: each.availability_zone for each in services if (each.status, each.state) == ("enabled", "up")}
    return {each["name"]: room(each) for each in get("", "resource_providers") if each["name"] in zones}


def _update(site: Site, hosts: Sequence[HostUpdate], waiting: Mapping[str, Pending]) -> list[Updated]:
    began, names = time.monotonic(), [each.host for each in hosts]
    marked = in_maintenance(site.cloud, site.look())
    if foreign := [name for name in marked if name not in names or not waiting[name].phase]:
        message, remedy = f"{some(foreign)} is in maintenance", f"nines maintain {foreign[0]} --done"
        raise NinesError(message, remedy, code="MAINTAIN-IN-PROGRESS")
    fresh = [each for each in hosts if waiting[each.host].phase in ("", "prepared")]
    stale = parallel(HostUpdate.prepare, fresh)
    drain = [each for each, found in zip(fresh, stale, strict=True) if found.needs_drain or each.host in marked]
    for each in drain if len(drain) > 1 else ():
        # Or guests would move to the next host of the batch.
        compute.disable(site, each.host)
    for each in drain:
        each.await_spared()
        for line in enter(site, each.host, names).left:
            site.note(STAGE, line, each.host)

    def install(each: HostUpdate) -> tuple[bool, Sequence[str]]:
        if each in fresh:
            each.upgrade()
        return each.restart() if waiting[each.host].phase != "restarted" else (False, ())

    results = run_parallel({each.host: lambda one=each: install(one) for each in hosts})
    drained = {each.host for each in drain} | marked.keys()
    for each in hosts:
        if each.host in drained:
            leave(site, each.host)
        each.completed("done")
    seconds = time.monotonic() - began
    return [Updated(name, len(waiting[name].packages), name in drained, *results[name], seconds) for name in names]
