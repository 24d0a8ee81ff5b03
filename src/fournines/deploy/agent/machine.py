"""Access to the host's files, programs and locks."""

from __future__ import annotations

import contextlib
import errno
import functools
import os
from collections.abc import Callable, Generator
from typing import Any

from fournines.deploy.agent import programs
from fournines.deploy.agent.channel import Channel
from fournines.polling import try_lock, wait_until

Data = dict[str, Any]
Changes = list[Data]
Differences = list[tuple[str, ...]]
"""One resource's differences: (action, diff), or ("refuse", reason, code)."""

STATE = "/var/lib/fournines"
LOCKS = "/run/fournines"
LOCK_TIMEOUT = 180.0


class Refusal(Exception):  # noqa: N818
    """An expected failure. The operator's side raises it as a HostError with the same text, remedy and code."""

    def __init__(self, text: str, remedy: str = "", *, code: str = "") -> None:
        super().__init__(text)
        self.remedy = remedy
        self.code = code


@functools.lru_cache(maxsize=4)
def _by_name(table: bytes) -> dict[str, list[str]]:
    """Parse /etc/passwd or /etc/group. Cached, since every file resource looks up its owner."""
    lines = (line.split(":") for line in table.decode(errors="replace").splitlines())
    return {words[0]: words for words in lines if len(words) > 3}


class Machine:
    """The host's files and programs, below `root`."""

    def __init__(self, root: str = "") -> None:
        self.root = root.rstrip("/")
        self.written: dict[str, None] = {}

    def at(self, path: str) -> str:
        if not path.startswith("/") or ".." in path.split("/"):
            raise Refusal("not an absolute path: " + path, code="AGENT-BAD-REQUEST")
        return self.root + path

    def read(self, path: str) -> bytes | None:
        """The file's content; None if there is no such file."""
        try:
            with open(self.at(path), "rb") as file:
                return file.read()
        except (FileNotFoundError, NotADirectoryError, IsADirectoryError):
            return None

    def accounts(self, table: str) -> dict[str, list[str]]:
        """/etc/passwd or /etc/group by name."""
        return _by_name(self.read("/etc/" + table) or b"")

    def owner(self, user: str, group: str) -> tuple[int, int] | None:
        """(uid, gid); None if the user or the group does not exist yet."""
        users, groups = self.accounts("passwd"), self.accounts("group")
        if user not in users or group not in groups:
            return None
        return int(users[user][2]), int(groups[group][2])

    def put(self, path: str, data: bytes, mode: int = 0o644, owner: tuple[int, int] | None = None) -> None:
        """Replace a file atomically, including its owner and mode."""
        real, temporary = self.at(path), self.at(temporary_path(path))
        os.makedirs(os.path.dirname(real), 0o755, exist_ok=True)
        with contextlib.suppress(FileNotFoundError):
            os.unlink(temporary)
        descriptor = os.open(temporary, os.O_WRONLY | os.O_CREAT | os.O_EXCL, 0o600)
        try:
            with open(descriptor, "wb") as file:
                file.write(data)
                file.flush()
                if owner is not None and os.geteuid() == 0:
                    os.fchown(descriptor, owner[0], owner[1])
                os.fchmod(descriptor, mode)
                os.fsync(descriptor)
            os.replace(temporary, real)
        except OSError:
            # Usually a full disk: do not let a partial file take the last free space.
            with contextlib.suppress(OSError):
                os.unlink(temporary)
            raise
        self.written[os.path.dirname(real)] = None

    def remove(self, path: str) -> None:
        real = self.at(path)
        if os.path.isdir(real) and not os.path.islink(real):
            os.rmdir(real)
        elif os.path.lexists(real):
            os.unlink(real)
        self.written[os.path.dirname(real)] = None

    def link(self, path: str, target: str) -> None:
        real, temporary = self.at(path), self.at(temporary_path(path))
        os.makedirs(os.path.dirname(real), 0o755, exist_ok=True)
        with contextlib.suppress(FileNotFoundError):
            os.unlink(temporary)
        os.symlink(target, temporary)
        os.replace(temporary, real)
        self.written[os.path.dirname(real)] = None

    def sync(self) -> None:
        """Fsync the changed directories, so that the renames survive a power loss."""
        for folder in self.written:
            descriptor = os.open(folder, os.O_RDONLY)
            try:
                os.fsync(descriptor)
            finally:
                os.close(descriptor)
        self.written.clear()

    def check_output(self, *argv: str, timeout: float = 60.0) -> str:
        """Standard output of a program that must succeed."""
        result = programs.execute(list(argv), timeout=timeout)
        if result.exit is None:
            raise Refusal(f"{' '.join(argv)[:200]}: timed out after {timeout:g} s", code="HOST-COMMAND-FAILED")
        if result.exit:
            raise Refusal(f"{' '.join(argv)[:200]}: exit {result.exit}: {result.message()}", code="HOST-COMMAND-FAILED")
        return result.out

    @contextlib.contextmanager
    def lock(
        self, name: str, channel: Channel, timeout: float | None = None, progress: Callable[[], str] = str
    ) -> Generator[None, None, None]:
        """Hold a host-wide lock, which the kernel releases however the agent exits.

        `progress` may return the current holder's progress, which is shown while waiting.
        """
        timeout = timeout or LOCK_TIMEOUT
        folder = self.at(LOCKS)
        os.makedirs(folder, 0o700, exist_ok=True)
        with open(os.path.join(folder, name.replace("/", "-") + ".lock"), "a+") as file:
            with channel.heartbeat(lambda: progress() or f"a lock held by another run ({name})"):
                if not wait_until(lambda: try_lock(file), timeout, 0.1):
                    message = f"timed out after {timeout:g} s waiting for a lock held by another run ({name})"
                    raise Refusal(message, code="AGENT-BUSY")
            yield


def remedy_of(error: OSError) -> str:
    """The remedy for a full or read-only file system; empty for other errors."""
    if error.errno in (errno.ENOSPC, errno.EDQUOT):
        return "free space on that file system, then run nines again"
    if error.errno == errno.EROFS:
        return "the file system is read-only: check dmesg, remount it read-write, then run nines again"
    return ""


def code_of(error: OSError) -> str:
    """The code for a failed write."""
    if error.errno in (errno.ENOSPC, errno.EDQUOT):
        return "DEPLOY-DISK-FULL"
    return "DEPLOY-READ-ONLY" if error.errno == errno.EROFS else "DEPLOY-WRITE-FAILED"


def temporary_path(path: str) -> str:
    """The file's name while it is being written. It is fixed, so that the next run finds a killed run's leftover."""
    folder, name = os.path.split(path)
    return os.path.join(folder, "." + name + ".nines")
