"""A model of RADOS and RBD, as far as off-site backups use them. The suite `offsite-engines` runs the real ones."""

import contextlib
import datetime as dt
import itertools
import json
import pickle
import threading
from collections import defaultdict
from dataclasses import dataclass, field
from types import SimpleNamespace

from fournines.services.offsite.onhost.offsite_restic import OffsiteError

BLOCK = 64
_IDS = itertools.count(1)
_CREATED = dt.datetime(2027, 1, 1, tzinfo=dt.UTC)


class Error(Exception):
    pass


class NotFoundError(Error):
    pass


class BusyError(Error):
    pass


@dataclass
class Snapshot:
    name: str
    data: bytes
    protected: bool = False


@dataclass
class Disk:
    data: bytes = b""
    snapshots: dict[int, Snapshot] = field(default_factory=dict)
    id: str = field(default_factory=lambda: f"{next(_IDS):x}")
    watched: bool = False

    def named(self, name):
        found = [key for key, each in self.snapshots.items() if each.name == name]
        if not found:
            raise NotFoundError(name)
        return found[0]

    def snap(self, name):
        assert name not in [each.name for each in self.snapshots.values()]
        self.snapshots[next(_IDS)] = Snapshot(name, self.data)

    def write(self, block, data):
        self.data = self.data[: block * BLOCK] + data + self.data[block * BLOCK + len(data) :]


def _changed(old, new):
    return [at for at in range(0, len(new), BLOCK) if new[at : at + BLOCK] != old[at : at + BLOCK].ljust(BLOCK, b"\0")]


class Image(contextlib.nullcontext):
    def __init__(self, ioctx, name, read_only=False):
        super().__init__(self)
        self._cluster = ioctx.cluster
        if name not in ioctx.images:
            raise NotFoundError(name)
        self._disk = ioctx.images[name]
        self._at = self._disk

    def id(self):
        return self._disk.id

    def size(self):
        return len(self._at.data)

    def resize(self, size):
        self._disk.data = self._disk.data[:size].ljust(size, b"\0")

    def read(self, offset, length):
        return self._at.data[offset : offset + length]

    def stat(self):
        return {"order": 22}

    def features(self):
        return 61

    def create_timestamp(self):
        return _CREATED

    def get_snap_timestamp(self, key):
        return _CREATED

    def watchers_list(self):
        return [{}] if self._disk.watched else []

    def list_snaps(self):
        own = [*self._disk.snapshots.items()]
        return [{"id": key, "name": each.name, "size": len(each.data), "namespace": 0} for key, each in own]

    def create_snap(self, name):
        self._cluster.event("snapshot")
        self._disk.snap(name)

    def remove_snap(self, name):
        del self._disk.snapshots[self._disk.named(name)]

    def snap_get_id(self, name):
        return self._disk.named(name)

    def is_protected_snap(self, name):
        return self._disk.snapshots[self._disk.named(name)].protected

    def protect_snap(self, name):
        self._disk.snapshots[self._disk.named(name)].protected = True

    def unprotect_snap(self, name):
        self._disk.snapshots[self._disk.named(name)].protected = False

    def set_snap_by_id(self, key):
        if key not in self._disk.snapshots:
            raise NotFoundError(key)
        self._at = self._disk.snapshots[key]

    def diff_iterate(self, offset, length, start, callback, whole_object=False):
        old = self._disk.snapshots[self._disk.named(start)].data if start else b""
        for at in _changed(old, self._at.data):
            if callback(at, BLOCK, True) == -1:
                raise Error("stopped")


class Rbd:
    def list(self, ioctx):
        return [*ioctx.images]

    def create(self, ioctx, name, size, **_):
        assert name not in ioctx.images
        ioctx.images[name] = Disk(bytes(size))

    def remove(self, ioctx, name):
        assert not ioctx.images.pop(name).snapshots

    def rename(self, ioctx, old, new):
        assert new not in ioctx.images
        ioctx.images[new] = ioctx.images.pop(old)


class Ioctx(contextlib.nullcontext):
    def __init__(self, cluster, pool):
        super().__init__(self)
        self.cluster = cluster
        self.images = cluster.images[pool]
        self._objects = cluster.objects[pool]
        self._pool = pool

    def set_namespace(self, name):
        self._objects = self.cluster.objects[f"{self._pool}/{name}"]

    def write_full(self, name, data):
        self._objects[name] = data

    def read(self, name, length):
        try:
            return self._objects[name][:length]
        except KeyError:
            raise NotFoundError(name) from None

    def stat(self, name):
        return len(self.read(name, 1 << 30)), 0

    def remove_object(self, name):
        if self._objects.pop(name, None) is None:
            raise NotFoundError(name)

    def lock_exclusive(self, subject, name, cookie, *_):
        with self.cluster.mutex:
            if self.cluster.locks.setdefault((subject, name), cookie) != cookie:
                raise BusyError(subject)

    def unlock(self, subject, name, cookie):
        assert self.cluster.locks.pop((subject, name)) == cookie


class Cluster:
    """`event` is called before operations at which a test may inject a fault."""

    def __init__(self, event):
        self.event = event
        self.images = defaultdict(dict)
        self.objects = defaultdict(dict)
        self.locks = {}
        self.mutex = threading.Lock()
        self.fsid = str(next(_IDS))

    def connect(self):
        pass

    def shutdown(self):
        pass

    def get_fsid(self):
        return self.fsid

    def open_ioctx(self, pool):
        return Ioctx(self, pool)

    def mon_command(self, *_):
        names = ("images", "vms", "volumes", "backups", "default.rgw.meta")
        return 0, json.dumps({"pools": [{"name": it, "id": 1, "stats": {"max_avail": 1 << 40}} for it in names]}), ""

    def export_diff(self, pool, name, start, end, output):
        self.event("export")
        try:
            disk = self.images[pool][name]
            old = disk.snapshots[disk.named(start)].data if start else b""
            new = disk.snapshots[disk.named(end)].data if end else disk.data
        except (KeyError, NotFoundError) as error:
            raise OffsiteError(f"rbd export-diff: no {error}") from None
        blocks = {at // BLOCK: new[at : at + BLOCK] for at in _changed(old, new)}
        output.write(b"rbd diff v1\ns" + pickle.dumps((len(new), blocks)))

    def import_diff(self, pool, name, header, rest):
        disk = self.images[pool][name]
        size, blocks = pickle.loads(rest.read())
        disk.data = disk.data[:size].ljust(size, b"\0")
        for block, data in blocks.items():
            disk.write(block, data)


RBD = SimpleNamespace(Image=Image, RBD=Rbd, Error=Error, ImageNotFound=NotFoundError)


def rados(cluster):
    """`cluster` returns the one to connect to."""
    errors = {"Error": Error, "ObjectNotFound": NotFoundError, "ObjectBusy": BusyError}
    return SimpleNamespace(Rados=lambda **_: cluster(), **errors)
