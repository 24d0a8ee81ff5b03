"""What the phases of one backup share."""

from collections.abc import Callable, Iterable, Sequence
from concurrent.futures import ThreadPoolExecutor
from typing import Any, TypeVar

from fournines.services.backup.onhost.backup_dump import progress
from fournines.services.offsite.onhost import offsite_plan
from fournines.services.offsite.onhost.offsite_ceph import Ceph
from fournines.services.offsite.onhost.offsite_plan import Item, key_of, note
from fournines.services.offsite.onhost.offsite_rule import cycle_start
from fournines.services.offsite.onhost.offsite_store import Store
from fournines.services.offsite.onhost.offsite_tasks import Dispatcher

LAYOUT = "layout"
TESTS = "tests"
T = TypeVar("T")
R = TypeVar("R")


def concurrently(what: str, work: "Callable[[T], R]", items: "Sequence[T]", at_once: int) -> "list[R]":
    found: list[R] = []
    threads = ThreadPoolExecutor(at_once)
    try:
        for result in threads.map(work, items):
            found.append(result)
            progress(f"{what} ({len(found)} of {len(items)} done)")
    finally:
        threads.shutdown(cancel_futures=True)
    return found


class Run:
    def __init__(
        self, settings: "dict[str, Any]", ceph: Ceph, store: Store, tasks: Dispatcher, previous: "dict[str, Any]"
    ) -> None:
        """`previous`: the newest manifest."""
        self.settings = settings
        self.ceph = ceph
        self.store = store
        self.tasks = tasks
        self.previous = offsite_plan.good_copies(previous) if previous else {}
        self._previous_time = previous.get("time", 0)
        self.tests = store.document(TESTS)
        self._layout = {key: each.get("repository", 0) for key, each in self.previous.items()} | store.document(LAYOUT)
        self._weights = {key: offsite_plan.weight(each) for key, each in self.previous.items()}
        self.databases: set[str] = set()
        self.projects: dict[str, str] = {}
        self.chosen: set[str] | None = None
        self.failed: list[Item] = []
        self.skipped: list[Item] = []
        """What no backup could read."""
        self.unfinished: list[str] = []
        """The prefixes of the pieces of failed items, with which the next backup continues."""

    def wants(self, project: str) -> bool:
        return self.chosen is None or project in self.chosen

    def fail_all(self, title: str, why: object) -> None:
        entry = note({"kind": "all", "name": title}, str(why))
        if entry not in self.failed:
            self.failed.append(entry)

    def sized(self, item: Item) -> Item:
        """With the size of its last copy, if that is known."""
        last = self.previous.get(key_of(item), {})
        return item | {"stored": last["stored"]} if "stored" in last else item

    def placed(self, items: "Iterable[Item]", now: float) -> "list[Item]":
        """With their `repository`, which exists, and with `renew` and `distrust`."""
        by_key = {key_of(each): each for each in items}
        renewed = {key for key in by_key if key in self.previous and cycle_start(key, now) > self._previous_time}
        self._weights |= {key: offsite_plan.weight(each) for key, each in by_key.items()}
        layout = offsite_plan.place(self._weights, self._layout, renewed)
        self.store.create(layout.values())
        if any(number != self._layout.get(key, 0) for key, number in layout.items()):
            # So that a killed backup continues in the same repositories.
            self.store.save(LAYOUT, layout)
        self._layout |= layout
        tests = self.tests.get("items", {})
        return [
            item | {"repository": layout[key], "renew": key in renewed, "distrust": "error" in tests.get(key, {})}
            for key, item in by_key.items()
        ]
