"""The job's connection to Ceph, and the lock that keeps a second job from deleting what this one is about to use."""

import contextlib
import importlib
import os
import socket
import sys
import threading
import time
import uuid
from collections.abc import Generator
from typing import Any

from fournines.services.backup.onhost.backup_dump import progress
from fournines.services.offsite.onhost.offsite_repository import OffsiteError

_TIMEOUTS = {"client_mount_timeout": "120", "rados_mon_op_timeout": "300", "rados_osd_op_timeout": "900"}
_LOCK_OBJECT = "fournines-offsite"
_EXPIRY_S, _RENEW_S = 120, 10
_MUST_RENEW = 2


class Ceph:
    """Use it as a context manager: without a shutdown, Python may crash at exit."""

    def __init__(self, settings: "dict[str, Any]") -> None:
        # Only available to Debian's system Python.
        self.rados: Any = importlib.import_module("rados")
        self.rbd: Any = importlib.import_module("rbd")
        user, keyring = settings["ceph"]["user"], settings["ceph"]["keyring"]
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

    @contextlib.contextmanager
    def locked(self, pool: str, name: str = "backup") -> "Generator[None]":
        """Waits for the lock. It expires when its holder dies, and a holder that cannot renew it exits at once."""
        cookie, ended = uuid.uuid4().hex, threading.Event()
        with self.pool(pool) as ioctx:

            def take(flags: int) -> None:
                ioctx.lock_exclusive(_LOCK_OBJECT, name, cookie, socket.gethostname(), _EXPIRY_S, flags)

            def renew() -> None:
                while not ended.wait(_RENEW_S):
                    try:
                        take(_MUST_RENEW)
                    except self.rados.Error as error:
                        print(f"lost the {name}'s lock in Ceph: {error}", file=sys.stderr, flush=True)
                        os._exit(1)

            pause = 1
            while True:
                with contextlib.suppress(self.rados.ObjectBusy):
                    take(0)
                    break
                progress(f"another off-site {name} to finish")
                time.sleep(pause := min(2 * pause, 30))
            thread = threading.Thread(target=renew, daemon=True)
            thread.start()
            try:
                yield
            finally:
                ended.set()
                thread.join()
                with contextlib.suppress(self.rados.Error):
                    ioctx.unlock(_LOCK_OBJECT, name, cookie)
