"""How a backup divides its items, and what it keeps of those that it could not copy. Pure."""

from collections import Counter, defaultdict
from collections.abc import Collection, Iterable, Iterator, Mapping, Sequence
from typing import Any

Item = dict[str, Any]
"""An RBD image or a bucket; see docs/recover/offsite-format.md."""
REPOSITORY_BYTES = 256 << 30
"""restic loads the index of that much in about a second."""
REPOSITORY_ITEMS = 1000
BATCH_BYTES = 64 << 30
BATCH_ITEMS = 25
_SMALLEST = 1 << 20


def key_of(item: Item) -> str:
    """The same in every recovery point, also when a volume has moved to another image."""
    return f"{item['kind']}/{item['id']}/{item.get('about', {}).get('disk', '')}"


def note(item: Item, why: str) -> Item:
    """An entry of a manifest's `failed` or `skipped`. With a `key`, it is about the item's whole copy."""
    subject = {field: item.get(field, "") for field in ("kind", "id", "project", "name")}
    return subject | {"key": key_of(item) if subject["id"] else "", "why": why}


def weight(item: Item) -> int:
    """The bytes of its pieces, or an estimate."""
    return max(_SMALLEST, item.get("stored", item.get("bytes", 0)))


def place(weights: "Mapping[str, int]", layout: "Mapping[str, int]", movable: "Collection[str]") -> "dict[str, int]":
    """Key -> repository. `layout`: where items are now. `movable`: those that are read in full anyway.

    Invariants:
    - An item stays, unless it is movable and its repository holds more than twice its share and another item.
    - A new item goes to the first repository that is empty or has room.
    """
    placed = {key: layout[key] for key in weights if key in layout}
    size = Counter[int]()
    for key, number in placed.items():
        size[number] += weights[key]
    count = Counter(placed.values())
    for key in [each for each in placed if each in movable]:
        number = placed[key]
        if count[number] > 1 and (size[number] > 2 * REPOSITORY_BYTES or count[number] > 2 * REPOSITORY_ITEMS):
            del placed[key]
            size[number] -= weights[key]
            count[number] -= 1
    for key in [each for each in weights if each not in placed]:
        number = 0
        while count[number] and (size[number] + weights[key] > REPOSITORY_BYTES or count[number] >= REPOSITORY_ITEMS):
            number += 1
        placed[key] = number
        size[number] += weights[key]
        count[number] += 1
    return placed


def batches(items: "Iterable[Item]") -> "Iterator[tuple[int, list[Item]]]":
    """(repository, items). One host works through a batch with a few starts of restic."""
    by_repository = defaultdict[int, list[Item]](list)
    for item in items:
        by_repository[item.get("repository", 0)].append(item)
    for number, own in by_repository.items():
        batch: list[Item] = []
        for item in own:
            batch.append(item)
            if len(batch) >= BATCH_ITEMS or sum(map(weight, batch)) >= BATCH_BYTES:
                yield number, batch
                batch = []
        if batch:
            yield number, batch


def good_copies(manifest: "Mapping[str, Any]") -> "dict[str, Item]":
    """The best copy that a recovery point has of each item, with its `time`."""
    own = {key_of(each): each | {"time": manifest["time"]} for each in manifest["items"]}
    return own | {key_of(each): each for each in manifest.get("older", ())}


def last_good(manifest: "Mapping[str, Any]", earlier: "Iterable[Mapping[str, Any]]") -> "list[Item]":
    """The `older` of a new manifest. `earlier`: the other manifests, newest first.

    Invariant: each item that the point lacks, or has with a fault, keeps its newest copy without one, or else its
    newest copy. If the point does not know all that it lacks, so does each uncopied item of the previous point.
    """
    copied = {*map(key_of, manifest["items"])}
    wanted = {each["key"] for each in manifest["failed"]} | {each["key"] for each in manifest["skipped"]} - copied
    wanted.discard("")
    unknown = any(each["kind"] in ("all", "project") for each in manifest["failed"])
    found: dict[str, Item] = {}
    for each in earlier if wanted or unknown else ():
        for key, item in good_copies(each).items():
            if key in wanted or (unknown and key not in copied):
                found.setdefault(key, item)
        unknown = False
        if wanted <= found.keys():
            break
    return [*found.values()]


def with_last_good(manifest: "Mapping[str, Any]") -> "dict[str, Any]":
    """The manifest with its older copies among the items, in place of those that it lacks or has with a fault."""
    older = {key_of(each): each for each in manifest.get("older", ())}
    items = [each for each in manifest["items"] if key_of(each) not in older]
    notes = {name: [each for each in manifest[name] if each.get("key") not in older] for name in ("failed", "skipped")}
    return {**manifest, **notes, "items": [*items, *older.values()], "older": []}


def sample(
    items: "Sequence[Item]", tests: "Mapping[str, Mapping[str, Any]]", share: float, room: "Mapping[str, int]"
) -> "list[Item]":
    """The items to restore tonight. `tests`: by key, the `time` of the last test or first copy, and an `error`. `room`:
    the scratch bytes by pool.

    Invariants: those that failed come first, then those that have waited longest. Besides the former, the sample has at
    least one item and that share of all bytes, as far as the room allows; it never exceeds the room.
    """

    def urgency(item: Item) -> "tuple[bool, float, bool]":
        test = tests[key_of(item)]
        return "error" not in test, test["time"], "passed" in test

    budget = share * sum(map(weight, items))
    free = Counter(room)
    found: list[Item] = []
    taken = 0
    for item in sorted(items, key=urgency):
        if taken > budget:
            break
        if pool := item.get("pool"):
            if weight(item) > free[pool]:
                continue
            free[pool] -= weight(item)
        found.append(item)
        if "error" not in tests[key_of(item)]:
            taken += weight(item)
    return found
