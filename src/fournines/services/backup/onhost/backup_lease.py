"""Tells the controllers that share a store that a backup is running: an empty file `CLOUD.HOST.TIME.running`.

It is advisory. It expires, so that a dead host blocks nothing, and a race costs only a second archive.
"""

import contextlib
import re
import threading
import time
from collections.abc import Generator

from fournines.services.backup.onhost.backup_stores import Store

RENEW_S, EXPIRY_S = 60, 300


def _leases(store: Store, cloud: str) -> "list[tuple[str, str, bool]]":
    """(name, host, whether it is current)."""
    pattern = re.compile(rf"{re.escape(cloud)}\.(.+)\.(\d+)\.running")
    found = filter(None, map(pattern.fullmatch, store.sizes()))
    return [(each[0], each[1], abs(time.time() - int(each[2])) < EXPIRY_S) for each in found]


def other_holder(store: Store, cloud: str, host: str) -> "str | None":
    return next((holder for _, holder, current in _leases(store, cloud) if current and holder != host), None)


@contextlib.contextmanager
def lease(store: Store, cloud: str, host: str) -> Generator[None]:
    """Also deletes expired leases. Ignores the store's errors, which the backup itself reports."""
    ended = threading.Event()

    def update() -> None:
        with contextlib.suppress(OSError, SystemExit):
            new = None if ended.is_set() else f"{cloud}.{host}.{int(time.time())}.running"
            if new:
                store.touch(new)
            for name, holder, current in _leases(store, cloud):
                if name != new and (holder == host or not current):
                    store.delete(name)

    def renew() -> None:
        while not ended.wait(RENEW_S):
            update()

    update()
    thread = threading.Thread(target=renew, daemon=True)
    thread.start()
    try:
        yield
    finally:
        ended.set()
        thread.join()
        update()
