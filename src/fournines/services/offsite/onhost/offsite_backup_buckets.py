"""A backup's buckets. No database lists them, so the previous recovery point says which must not vanish unnoticed."""

import contextlib
import threading
import time
from collections import Counter, defaultdict
from collections.abc import Callable, Sequence
from typing import Any

from fournines.services.offsite.onhost import offsite_buckets, offsite_catalog
from fournines.services.offsite.onhost.offsite_gateway import Gateway
from fournines.services.offsite.onhost.offsite_objects import LOCKED, NO_KEY
from fournines.services.offsite.onhost.offsite_plan import Item, batches, key_of, note
from fournines.services.offsite.onhost.offsite_restic import OffsiteError
from fournines.services.offsite.onhost.offsite_run import Run, concurrently
from fournines.services.offsite.onhost.offsite_verify import TENANT

_POOL = "default.rgw.meta"
Work = Callable[[dict[str, str], int, list[Item]], Sequence["Item | None"]]
"""Gets the owner's login, a repository and a batch."""


def by_batch(run: Run, what: str, items: "Sequence[Item]", work: Work) -> "list[tuple[Item, Item | None]]":
    """Each bucket, with its owner's `quota`, and its result."""
    gateway = Gateway(run.settings, run.ceph.login)
    streams = run.settings["streams"]
    turn = threading.Semaphore(streams)
    by_project = defaultdict[str, list[Item]](list)
    for item in items:
        by_project[item["project"]].append(item)

    def of_project(project: str) -> "list[tuple[Item, Item | None]]":
        pairs: list[tuple[Item, Item | None]] = []

        def of_batch(batch: "tuple[int, list[Item]]") -> "list[tuple[Item, Item | None]]":
            try:
                with turn:
                    return [*zip(batch[1], work(login, *batch), strict=True)]
            except OffsiteError as error:
                return [(each, {"error": str(error)}) for each in batch[1]]

        try:
            with gateway.reader(project) as (login, user):
                quota = user["user_quota"] if user["user_quota"]["enabled"] else None
                own = [*batches(each | {"quota": quota} for each in by_project[project])]
                pairs = [pair for each in concurrently(f"{what} of {project}", of_batch, own, streams) for pair in each]
        except OffsiteError as error:
            pairs = pairs or [(each, {"error": str(error)}) for each in by_project[project]]
        if any(result and "error" in result for _, result in pairs):
            run.store.points.require_reachable()
        return pairs

    return [pair for each in concurrently(what, of_project, [*by_project], streams) for pair in each]


def _note_objects(run: Run, item: Item) -> None:
    """A key that Barbican has is unavailable only through an outage."""
    reasons = Counter[str](item["unreadable"].values())
    keys = {why for why in reasons if why.startswith(NO_KEY)}
    deleted: set[str] = set()
    with contextlib.suppress(OffsiteError):
        existing = offsite_catalog.secrets() if keys and "barbican" in run.databases else set[str]()
        deleted = {why for why in keys if why.removeprefix(NO_KEY) not in existing}
    for why, count in reasons.most_common():
        example = next(key for key, own in item["unreadable"].items() if own == why)
        entry = note(item, f"it lacks {count} of its objects, such as {example!r}: {why}")
        # The bucket's index has their last good copies.
        entry["key"] = ""
        (run.skipped if why == LOCKED or why in deleted else run.failed).append(entry)


def _vanished(run: Run, gateway: Gateway, listed: "set[str]", pool: str) -> None:
    """A project deletes its buckets, but neither its user nor the pool of all buckets' records."""
    before = [each for key, each in run.previous.items() if each["kind"] == "bucket" and key not in listed]
    if wanted := [each for each in before if each["project"] in run.projects and run.wants(each["project"])]:
        users = gateway.projects()
        for item in wanted:
            if item["project"] not in users or item.get("gateway", pool) != pool:
                run.failed.append(note(item, "the gateway has lost it, or its project's user"))


def _listed(run: Run, gateway: Gateway) -> "list[Item]":
    items: list[Item] = [
        {"kind": "bucket", "id": f"{project}/{name}", "project": project, "name": name}
        for project, names in gateway.buckets().items()
        for name in names
        if project != TENANT
    ]
    return [run.sized(each) for each in items]


def copy_all(run: Run) -> "list[Item]":
    if not run.settings["gateway"]:
        return []
    gateway = Gateway(run.settings, run.ceph.login)
    try:
        items = _listed(run, gateway)
        pool = run.ceph.pools().get(_POOL, {}).get("id", "")
        _vanished(run, gateway, {*map(key_of, items)}, pool)
    except OffsiteError as error:
        run.fail_all("buckets", error)
        return []
    run.skipped += [note(each, "its owner is no project") for each in items if not each["project"] and run.wants("")]
    wanted = [each | {"gateway": pool} for each in items if each["project"] and run.wants(each["project"])]
    sizes: dict[str, int] = {}
    if any("stored" not in each for each in wanted):
        with contextlib.suppress(OffsiteError):
            sizes = gateway.sizes()
    placed = run.placed(({"stored": sizes.get(each["id"], 0)} | each for each in wanted), time.time())

    def copy(login: "dict[str, str]", number: int, batch: "list[Item]") -> "Sequence[Item | None]":
        own = [{key: value for key, value in each.items() if key != "renew"} for each in batch]
        return offsite_buckets.copy_batch(run.store.repository(number), login, own)

    copies: list[Item] = []
    absent: dict[str, tuple[Item, Any]] = {}
    for item, result in by_batch(run, "the buckets", placed, copy):
        if result is None or "error" in result:
            absent[key_of(item)] = item, result or {"error": "the gateway has its record, but cannot open it"}
        elif "skipped" in result:
            run.skipped.append(note(item, result["skipped"]))
        else:
            _note_objects(run, result)
            run.skipped += [note(item, why) | {"key": ""} for why in result.pop("not_copied")]
            copies.append(result)
    still = {*absent}
    with contextlib.suppress(OffsiteError):
        if absent:
            still &= {*map(key_of, _listed(run, gateway))}
    for item, result in (absent[key] for key in sorted(still)):
        run.failed.append(note(item, result["error"]))
        run.unfinished.append(offsite_buckets.prefix_of(item))
    return copies
