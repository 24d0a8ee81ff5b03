"""Writes and reads numbered blocks of an RBD image through uncached librbd, so an ack means all replicas have them.

A 4 KiB block starts with a header (run, number, slot), and the header's SHA-256 fills the rest. The whole content is
thus predictable, and a torn or misplaced block is detected.

The image has `lanes` objects with `depth` slots each. Round k writes block k + 1 into slot k % depth of every lane. A
round thus touches as many placement groups as a small image can, and each slot has at most one write in flight.
`Blocks` keeps a ledger (`books`) with each slot's highest issued and highest acknowledged number.

Each image has one writer and no exclusive lock, since a dead writer's lock would block the next one for 30 s.
"""

from __future__ import annotations

import contextlib
import errno
import hashlib
import importlib
import json
import os
import signal
import struct
import sys
import threading
from collections.abc import Generator, Iterable
from dataclasses import dataclass
from functools import partial
from typing import Any

from fournines.clients.probes.onhost.schedule import BusyError, Channel, Round, Scheduler

BLOCK = 4096
OBJECT = 4 << 20
_MAGIC = b"4nines\0\1"
_HEAD = struct.Struct("<8s16sQQ")
NEVER = -1
"""No block of that slot was acknowledged."""


def block(run: bytes, seq: int, slot: int) -> bytes:
    head = _HEAD.pack(_MAGIC, run, seq, slot)
    digest = hashlib.sha256(head).digest()
    return (head + digest * (BLOCK // len(digest)))[:BLOCK]


def number(data: bytes, run: bytes, slot: int) -> int | None:
    """The number of an intact block of this run and slot; NEVER if nothing was written; None for anything else."""
    if data == bytes(BLOCK):
        return NEVER
    seq = _HEAD.unpack_from(data)[2]
    return seq if data == block(run, seq, slot) else None


def missing(data: bytes, run: bytes, slot: int, acked: int, issued: int) -> str:
    """How the block contradicts the ledger; empty if it does not."""
    found = number(data, run, slot)
    if found is None:
        return f"slot {slot}: torn or foreign, acknowledged was {acked}"
    if acked <= found <= issued:
        return ""
    seen = "nothing" if found == NEVER else str(found)
    return f"slot {slot}: holds {seen}, acknowledged was {acked}, issued {issued}"


@dataclass(slots=True)
class Slot:
    """One ledger entry."""

    acked: int = NEVER
    issued: int = NEVER
    pending: bool = False


class Blocks:
    """An open image and its ledger."""

    def __init__(self, image: Any, run: bytes, lanes: int, depth: int) -> None:
        self._image = image
        self._run = run
        self._lanes = range(lanes)
        self._depth = depth
        self._lock = threading.Lock()
        self.slots: dict[int, Slot] = {}

    def prepare(self) -> None:
        """Write block 0 into the first slot of each lane, which opens the connections and gives reads their data."""
        for lane in self._lanes:
            slot = lane * self._depth
            self._image.write(block(self._run, 0, slot), place(slot, self._depth))
            self.slots[slot] = Slot(acked=0, issued=0)

    def write(self, one: Round, rhythm: Scheduler) -> None:
        """Start the round's writes."""
        slots = [lane * self._depth + one.seq % self._depth for lane in self._lanes]
        with self._lock:
            if waiting := [slot for slot in slots if (entry := self.slots.get(slot)) and entry.pending]:
                raise BusyError(f"{len(waiting)} of its slots still wait for an older block")
            for slot in slots:
                entry = self.slots.setdefault(slot, Slot())
                entry.issued, entry.pending = one.seq + 1, True
        for slot in slots:
            data = block(self._run, one.seq + 1, slot)
            # The callback keeps the data alive until librbd has released it.
            done = partial(self._written, one, rhythm, slot, data)
            try:
                self._image.aio_write(data, place(slot, self._depth), done)
            except Exception as error:
                # The outcome is unknown, so the slot is never reused.
                rhythm.complete(one, type(error).__name__, str(error))

    def _written(self, one: Round, rhythm: Scheduler, slot: int, data: bytes, completion: Any) -> None:
        code = int(completion.get_return_value())
        with self._lock:
            entry = self.slots[slot]
            entry.pending = False
            if code >= 0:
                entry.acked = one.seq + 1
        rhythm.complete(one, *failure(code))

    def read(self, one: Round, rhythm: Scheduler) -> None:
        """Start reading block 0 of each lane."""
        for lane in self._lanes:
            slot = lane * self._depth
            try:
                self._image.aio_read(place(slot, self._depth), BLOCK, partial(self._read_done, one, rhythm, slot))
            except Exception as error:
                rhythm.complete(one, type(error).__name__, str(error))

    def _read_done(self, one: Round, rhythm: Scheduler, slot: int, completion: Any, data: bytes | None) -> None:
        code = int(completion.get_return_value())
        if code >= 0 and (data is None or len(data) != BLOCK or number(data, self._run, slot) != 0):
            rhythm.complete(one, "wrong block", f"slot {slot}")
        else:
            rhythm.complete(one, *failure(code))

    def books(self) -> list[tuple[int, int, int]]:
        """(slot, acknowledged, issued) of every slot that was ever written."""
        with self._lock:
            return [(slot, entry.acked, entry.issued) for slot, entry in sorted(self.slots.items())]


def place(slot: int, depth: int) -> int:
    """The slot's byte offset in the image."""
    return slot // depth * OBJECT + slot % depth * BLOCK


def failure(code: int) -> tuple[str, str]:
    """The (kind, detail) that a sample records for a negative return value."""
    return (errno.errorcode.get(-code, f"error {-code}"), os.strerror(-code)) if code < 0 else ("", "")


@contextlib.contextmanager
def pool(request: dict[str, Any]) -> Generator[Any]:
    """Open the pool with the host's own configuration and keyring."""
    rados: Any = importlib.import_module("rados")
    # In an external Ceph or after a rotation, Cinder's user and pool may have other names.
    with contextlib.suppress(FileNotFoundError), open("/etc/ceph/fournines-names.json", encoding="utf-8") as file:
        request = {**request, **json.load(file)}
    conf = {"rbd_cache": "false", "client_mount_timeout": "30"}
    cluster = rados.Rados(conffile="/etc/ceph/ceph.conf", rados_id=request["user"], conf=conf)
    cluster.connect()
    try:
        ioctx = cluster.open_ioctx(request["pool"])
        try:
            yield ioctx
        finally:
            ioctx.close()
    finally:
        cluster.shutdown()


def probe(request: dict[str, Any]) -> None:
    """Run rounds of writes or reads on a new image."""
    channel = Channel()
    rbd: Any = importlib.import_module("rbd")
    with contextlib.ExitStack() as stack:
        try:
            ioctx = stack.enter_context(pool(request))
            size = request["lanes"] * OBJECT
            order = OBJECT.bit_length() - 1
            rbd.RBD().create(ioctx, request["image"], size, order, old_format=False, features=rbd.RBD_FEATURE_LAYERING)
            image = stack.enter_context(rbd.Image(ioctx, request["image"]))
            blocks = Blocks(image, bytes.fromhex(request["run"]), request["lanes"], request["depth"])
            blocks.prepare()
        except Exception as error:
            channel.send(failed=f"{type(error).__name__}: {error}")
            channel.close()
            os._exit(1)
        channel.send(ready=True)
        rhythm = Scheduler(channel, request["interval_s"], request["deadline_s"], request["lanes"])
        act = blocks.write if request["verb"] == "write" else blocks.read
        ended = rhythm.run(channel.t0(), lambda one: act(one, rhythm), request["drain_s"])
        books = blocks.books() if request["verb"] == "write" else []
        channel.send(ended=ended | {"books": books})
        channel.close()
        if ended["unanswered"]:
            os._exit(0)  # closing would wait for them


def verify(request: dict[str, Any]) -> dict[str, Any]:
    """Read every slot in the ledger back. Returns the counts of checked, acknowledged and bad slots, with examples."""
    rbd: Any = importlib.import_module("rbd")
    run, depth = bytes.fromhex(request["run"]), request["depth"]
    books: list[tuple[int, int, int]] = request["books"]
    acked = sum(one[1] != NEVER for one in books)
    with pool(request) as ioctx:
        try:
            image = rbd.Image(ioctx, request["image"], read_only=True)
        except rbd.ImageNotFound:
            return {"looked": len(books), "acked": acked, "bad": acked, "such": ["the image is gone"]}
        with image:
            why = [
                missing(image.read(place(slot, depth), BLOCK), run, slot, acked, issued)
                for slot, acked, issued in books
            ]
    bad = [each for each in why if each]
    return {"looked": len(books), "acked": acked, "bad": len(bad), "such": bad[:5]}


def remove(request: dict[str, Any]) -> dict[str, Any]:
    """Remove the images with this prefix. One whose client just died stays busy for 30 s, and is left for later."""
    rbd: Any = importlib.import_module("rbd")
    removed: list[str] = []
    busy: list[str] = []
    with pool(request) as ioctx:
        names: Iterable[str] = rbd.RBD().list(ioctx)
        for name in names:
            if name.startswith(request["prefix"]):
                try:
                    rbd.RBD().remove(ioctx, name)
                    removed.append(name)
                except rbd.ImageBusy:
                    busy.append(name)
                except rbd.ImageNotFound:
                    pass
    return {"removed": removed, "busy": busy}


def main() -> None:
    request: dict[str, Any] = json.loads(sys.stdin.buffer.readline())
    # Exit even if a library blocks on a dead cluster and the caller is gone.
    signal.alarm(int(request["limit_s"]))
    if request["do"] == "probe":
        probe(request)
    else:
        print(json.dumps({"verify": verify, "remove": remove}[request["do"]](request)), flush=True)


if __name__ == "__main__":
    main()
