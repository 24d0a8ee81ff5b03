"""The job's connection to Ceph, and the lock that keeps a second job from deleting what this one is about to use."""

import contextlib
import importlib
import json
import os
import shutil
import socket
import subprocess
import sys
import tempfile
import threading
import time
import uuid
from collections.abc import Generator
from typing import IO, Any

from fournines.services.backup.onhost.backup_dump import progress
from fournines.services.offsite.onhost.offsite_restic import OffsiteError

_TIMEOUTS = {"client_mount_timeout": "120", "rados_mon_op_timeout": "300", "rados_osd_op_timeout": "900"}
_LOCK_OBJECT = "fournines-offsite"
_EXPIRY_S = 120
_RENEW_S = 10
_MUST_RENEW = 2


class Ceph:
    """Use it as a context manager: without a shutdown, Python may crash at exit."""

    def __init__(self, settings: "dict[str, Any]") -> None:
        # Only available to Debian's system Python.
        self.rados: Any = importlib.import_module("rados")
        self.rbd: Any = importlib.import_module("rbd")
        user = settings["ceph"]["user"]
        keyring = settings["ceph"]["keyring"]
        self.login = [f"--id={user}", f"--keyring={keyring}", *(f"--{key}={it}" for key, it in _TIMEOUTS.items())]
        """For Ceph's programs."""
        self.cluster = self.rados.Rados(conffile="", rados_id=user, conf={"keyring": keyring, **_TIMEOUTS})

    def __enter__(self) -> "Ceph":
        with self.errors("cannot connect to Ceph"):
            self.cluster.connect()
        return self

    def __exit__(self, *_: object) -> None:
        self.cluster.shutdown()

    @contextlib.contextmanager
    def errors(self, subject: str) -> "Generator[None]":
        try:
            yield
        except (self.rados.Error, self.rbd.Error) as error:
            raise OffsiteError(f"{subject}: {error}") from error

    @contextlib.contextmanager
    def pool(self, name: str) -> "Generator[Any]":
        with self.errors(name), self.cluster.open_ioctx(name) as ioctx:
            yield ioctx

    @contextlib.contextmanager
    def image(self, pool: str, name: str, **how: Any) -> "Generator[Any]":
        """None if it does not exist. A writable image has a watcher, which delays its deletion: close it soon."""
        with self.pool(pool) as ioctx, self.errors(f"{pool}/{name}"):
            try:
                image = self.rbd.Image(ioctx, name, **how)
            except self.rbd.ImageNotFound:
                yield None
                return
            with image:
                yield image

    def names(self, pool: str) -> "list[str]":
        with self.pool(pool) as ioctx:
            return self.rbd.RBD().list(ioctx)

    def read(self, ioctx: Any, name: str) -> "bytes | None":
        """The object's content; None if it does not exist."""
        try:
            length = ioctx.stat(name)[0] + 1
            # It may have been replaced by a longer one meanwhile.
            while len(data := ioctx.read(name, length)) == length:
                length *= 2
        except self.rados.ObjectNotFound:
            return None
        return data

    def read_json(self, ioctx: Any, name: str) -> Any:
        return json.loads(self.read(ioctx, name) or "null")

    def pools(self) -> "dict[str, dict[str, Any]]":
        """Name -> `id`, which differs for a pool that was created anew, and `free` bytes."""
        with self.errors("ceph df"):
            status, output, error = self.cluster.mon_command(json.dumps({"prefix": "df", "format": "json"}), b"")
            cluster = self.cluster.get_fsid()
        if status:
            raise OffsiteError(f"ceph df: {error}")
        return {
            each["name"]: {"id": f"{cluster}/{each['id']}", "free": each["stats"]["max_avail"]}
            for each in json.loads(output)["pools"]
        }

    def export_diff(self, pool: str, name: str, start: str, end: str, output: "IO[bytes]") -> None:
        """Between two snapshots. Without `start`, of everything; without `end`, up to the image itself."""
        snapshots = [f"--{flag}={it}" for flag, it in (("from-snap", start), ("snap", end)) if it]
        with self._rbd("export-diff", pool, name, *snapshots, stdout=subprocess.PIPE) as rbd:
            shutil.copyfileobj(rbd.stdout, output, 1 << 20)

    def import_diff(self, pool: str, name: str, header: bytes, rest: "IO[bytes]") -> None:
        # The pipe breaks only if rbd has failed.
        with (
            self._rbd("import-diff", pool, name, stdin=subprocess.PIPE) as rbd,
            contextlib.suppress(BrokenPipeError),
            rbd.stdin,
        ):
            rbd.stdin.write(header)
            shutil.copyfileobj(rest, rbd.stdin, 1 << 20)

    @contextlib.contextmanager
    def _rbd(self, verb: str, pool: str, name: str, *words: str, **pipes: Any) -> "Generator[Any]":
        argv = ["rbd", *self.login, verb, "--no-progress", "--path=-", f"--pool={pool}", f"--image={name}", *words]
        with tempfile.TemporaryFile("w+") as errors:
            with subprocess.Popen(argv, stderr=errors, **pipes) as rbd:
                try:
                    yield rbd
                except BaseException:
                    rbd.kill()
                    raise
            if rbd.returncode:
                errors.seek(0)
                raise OffsiteError(f"rbd {verb} of {pool}/{name}: {errors.read().strip()[-300:]}")

    @contextlib.contextmanager
    def locked(self, pool: str, name: str = "backup") -> "Generator[None]":
        """Waits for the job's lock."""
        pause = 1
        with self.pool(pool) as ioctx:
            while True:
                with lease(self, ioctx, _LOCK_OBJECT, name) as held:
                    if held:
                        yield
                        return
                progress(f"another off-site {name} to finish")
                pause = min(2 * pause, 30)
                time.sleep(pause)


@contextlib.contextmanager
def lease(ceph: Ceph, ioctx: Any, subject: str, name: str) -> "Generator[bool]":
    """Whether it got the lock. That expires when its holder dies, and a holder that cannot renew it exits at once."""
    cookie = uuid.uuid4().hex
    ended = threading.Event()

    def take(flags: int) -> None:
        ioctx.lock_exclusive(subject, name, cookie, socket.gethostname(), _EXPIRY_S, flags)

    def renew() -> None:
        while not ended.wait(_RENEW_S):
            try:
                take(_MUST_RENEW)
            except ceph.rados.Error as error:
                print(f"lost the {name}'s lock in Ceph: {error}", file=sys.stderr, flush=True)
                os._exit(1)

    held = False
    with contextlib.suppress(ceph.rados.ObjectBusy):
        take(0)
        held = True
    if not held:
        yield False
        return
    thread = threading.Thread(target=renew, daemon=True)
    thread.start()
    try:
        yield True
    finally:
        ended.set()
        thread.join()
        with contextlib.suppress(ceph.rados.Error):
            ioctx.unlock(subject, name, cookie)
