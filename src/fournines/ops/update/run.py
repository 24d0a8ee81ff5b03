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
from fournines.deploy.gather import look
from fournines.deploy.transport import run_parallel
from fournines.errors import NinesError, WaitError
from fournines.events import Event
from fournines.model.steps import Stage
from fournines.ops import status
from fournines.ops.maintain import compute, in_maintenance
from fournines.ops.maintain.run import enter, leave
from fournines.ops.maintain.site import Site, api_read
from fournines.ops.update.guard import Guard, guarded
from fournines.ops.update.host import STAGE, HostUpdate
from fournines.ops.update.order import Room, batch, order
from fournines.ops.update.pending import Pending, pending, refuse_new_releases, some
from fournines.parallel import parallel
from fournines.state import State, write_private

SETTLE_S = 300.0
"""How long the status and the probes may stay worse than before, after a host has returned."""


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
        _require_applied(stages, site)
    known = _problems(site, state)
    with guarded(site.cloud, state) as guard:
        while waiting:
            names = unfinished or _next(site, [*waiting], done, limits)
            write_private(working, json.dumps(names))
            done += _update(site, [HostUpdate(site, stages, name) for name in names], waiting)
            waiting, unfinished = {name: each for name, each in waiting.items() if name not in names}, []
            write_private(working, "[]")
            known = _judge(site, state, guard, known, names, limits)
        converge()
        working.unlink()
        return done, guard.counts()


def _require_applied(stages: tuple[Stage, ...], site: Site) -> None:
    states = look(stages, site.fleet)
    if differing := [name for name, each in states.items() if not all(one.is_unit_action for one in each.changes)]:
        message = f"the cloud file has changes that are not applied to {some(differing)}"
        raise NinesError(message, "see nines plan, and run nines apply first", code="UPDATE-NOT-APPLIED")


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
        return Room(zones[provider["name"]], capacity, used)

    services = api_read(lambda: list(sdk.compute.services(binary=compute.SERVICE)))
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


def _problems(site: Site, state: State) -> dict[str, str]:
    """Code -> text of the problems in `nines status`, apart from BMCs."""
    lines = status.of(site.cloud, state, {}, site.look())["lines"]
    return {line["code"]: line["text"] for line in lines if line["problem"]}


def _judge(
    site: Site, state: State, guard: Guard, known: Mapping[str, str], names: Sequence[str], limits: Limits
) -> dict[str, str]:
    """Returns the current problems. Raises NinesError if the cloud is worse than before these hosts."""
    now: dict[str, str] = {}

    def worse() -> str:
        nonlocal now
        now = _problems(site, state)
        new = [text for code, text in now.items() if code not in known]
        return "; ".join([*new, *(f"the probe {name} fails" for name in guard.failing())])

    remedy = "find the cause with nines status and nines logs; nines update then continues with the next host"
    try:
        site.wait(STAGE, SETTLE_S, lambda: (found := worse()) and f"the end of: {found}", remedy)
    except WaitError:
        raise NinesError(f"stopped after {some(names)}: {worse()}", remedy, code="UPDATE-STOPPED") from None
    if len(errors := guard.new_errors()) > limits.errors:
        message = f"stopped after {some(names)}: {len(errors)} probe requests failed ({some(sorted({*errors}))})"
        raise NinesError(message, f"{remedy}, and --tolerate allows some", code="UPDATE-STOPPED")
    return now
