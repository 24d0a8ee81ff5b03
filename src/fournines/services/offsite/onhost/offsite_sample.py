"""Each backup's test restore of a share of its items, so that all have their turn in `verify_days`."""

import contextlib
import time
from collections.abc import Sequence
from typing import Any

from fournines.services.offsite.onhost import offsite_plan, offsite_verify
from fournines.services.offsite.onhost.offsite_backup_buckets import by_batch
from fournines.services.offsite.onhost.offsite_gateway import Gateway, client, errors
from fournines.services.offsite.onhost.offsite_plan import Item, key_of, note, weight
from fournines.services.offsite.onhost.offsite_restic import OffsiteError
from fournines.services.offsite.onhost.offsite_rule import DAY_S
from fournines.services.offsite.onhost.offsite_run import TESTS, Run
from fournines.services.offsite.onhost.offsite_verify import SCRATCH, TENANT

_CATCH_UP_S = 3 * DAY_S
_ROOM = 4
"""The scratch images take at most this fraction of a pool's free space."""


def _buckets(run: Run, items: "Sequence[Item]") -> "list[tuple[Item, Item | None]]":
    gateway = Gateway(run.settings, run.ceph.login)

    def verify(login: "dict[str, str]", number: int, batch: "list[Item]") -> "list[Item]":
        owner = client(login)
        found: list[Item] = []
        for item in batch:
            try:
                found.append(offsite_verify.bucket(run.store.repository(number), owner, scratch, item))
            except OffsiteError as error:
                found.append({"error": str(error)})
        return found

    try:
        gateway.ensure_user(TENANT, TENANT)
        gateway.set_quota(TENANT, None)
        with gateway.owner(TENANT) as (own, _), errors():
            scratch = client(own)
            scratch.create_bucket(Bucket=SCRATCH)
            return by_batch(run, "the test restore of buckets", items, verify)
    except OffsiteError as error:
        return [(each, {"error": f"no scratch bucket: {error}"}) for each in items]
    finally:
        with contextlib.suppress(OffsiteError):
            gateway.remove_user(TENANT)


def restore_sample(run: Run, items: "Sequence[Item]") -> "dict[str, Any]":
    """Returns how many `items` and `bytes` it compared, those that `failed`, and the `share` of all bytes that have
    passed within `verify_days`."""
    now = time.time()
    period = run.settings["verify_days"] * DAY_S
    tests = {key_of(each): run.tests.get("items", {}).get(key_of(each), {"time": now}) for each in items}
    share = min(now - run.tests.get("time", now - DAY_S), _CATCH_UP_S) / period
    room = {name: each["free"] // _ROOM for name, each in run.ceph.pools().items()}
    chosen = offsite_plan.sample(items, tests, max(0, share), room)
    offsite_verify.remove_scratch_images(run.ceph, run.settings["pools"])
    results = run.tasks.on_items("the test restore", "verify", [each for each in chosen if each["kind"] != "bucket"])
    if buckets := [each for each in chosen if each["kind"] == "bucket"]:
        results += _buckets(run, buckets)
    compared = [(item, result) for item, result in results if result is not None and "unknown" not in result]
    for item, result in compared:
        tests[key_of(item)] = {"time": now} | (result or {"passed": True})
    run.store.save(TESTS, {"time": now, "items": tests})
    # A night's slack, for a backup that takes longer than the previous one.
    recent = {key for key, each in tests.items() if "passed" in each and now - each["time"] <= period + DAY_S}
    total = sum(map(weight, items))
    return {
        "items": len(compared),
        "bytes": sum(item["stored"] for item, _ in compared),
        "failed": [note(each, tests[key_of(each)]["error"]) for each in items if "error" in tests[key_of(each)]],
        "share": sum(weight(each) for each in items if key_of(each) in recent) / total if total else 1,
    }
