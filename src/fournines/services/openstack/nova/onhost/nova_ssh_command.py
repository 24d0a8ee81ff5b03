"""The forced command of Nova's sshd. It runs only what Nova's libvirt driver sends, and only on the files of a guest
that is migrating between the client and this host (`migration_gate.py`)."""

import os
import re
import subprocess
import sys
import threading
from collections.abc import Callable, Iterator
from functools import partial
from typing import BinaryIO, cast

from fournines.services.openstack.nova.onhost.migration_gate import stored

INSTANCES = "/var/lib/nova/instances"
SFTP = "/usr/lib/openssh/sftp-server"
_FILE_COMMAND = re.compile(rf"(touch|rm|rm -rf|mkdir -p) {INSTANCES}(/\w[\w.-]*)+", re.ASCII)
_IMAGE_CACHE = "_base"

# The types of SFTP's requests. Those not named here, such as links and renames, are refused.
_OPEN, _EXTENDED = 3, 200
_WITHOUT_PATH = {1, 4, 5, 6, 8, 10, 12}
"""init; close, read, write, fstat, fsetstat and readdir of an open handle."""
_READING = {7, 11, 16, 17}
"""lstat, opendir, realpath, stat."""
_WRITING = {9, 14}
"""setstat, mkdir."""
_EXTENSIONS = ("limits@openssh.com", "fsync@openssh.com")
_READ_ONLY = b"\0\0\0\1"
_MAX_PACKET = 256 << 10

Permits = Callable[[str, bool], bool]
"""Whether the client may read this path, or also write it."""


def permits(client: str, path: str, write: bool) -> bool:
    parts = path.removeprefix(f"{INSTANCES}/").split("/")
    if not path.startswith(f"{INSTANCES}/") or ".." in parts or "\0" in path:
        return False
    if (grants := stored()) is None:
        return True
    own = [each for each in grants if client in each.addresses]
    if any(each.access == "write" and parts[0] == each.guest for each in own):
        return True
    return not write and any(each.access == "read" and parts[0] in (each.guest, _IMAGE_CACHE) for each in own)


def allowed(command: str, may: Permits) -> "list[str] | None":
    """The arguments to execute, or None. `true` is the health check."""
    words = command.split()
    return words if command == "true" or (_FILE_COMMAND.fullmatch(command) and may(words[-1], True)) else None


def is_allowed_request(packet: bytes, may: Permits) -> bool:
    """`packet`: an SFTP request without its length. It has a type, an ID, and mostly a string."""
    if packet[0] in _WITHOUT_PATH:
        return True
    end = 9 + int.from_bytes(packet[5:9], "big")
    text = os.fsdecode(packet[9:end])
    if packet[0] == _EXTENDED:
        return text in _EXTENSIONS
    if packet[0] == _OPEN:
        return may(text, packet[end : end + 4] != _READ_ONLY)
    return packet[0] in _READING | _WRITING and may(text, packet[0] in _WRITING)


def requests(client: BinaryIO, may: Permits) -> "Iterator[bytes]":
    """The client's SFTP requests. Raises PermissionError at the first that is not allowed."""
    while head := client.read(4):
        size = int.from_bytes(head, "big")
        packet = client.read(size) if size <= _MAX_PACKET else b""
        if not packet or not is_allowed_request(packet, may):
            raise PermissionError(f"SFTP request not allowed: {packet[:160]!r}")
        yield head + packet


def main() -> None:
    requested = os.environ.get("SSH_ORIGINAL_COMMAND", "")
    may = partial(permits, os.environ["SSH_CONNECTION"].split()[0])
    # scp uses SFTP.
    if requested.strip() == SFTP:
        with subprocess.Popen([SFTP], stdin=subprocess.PIPE) as server:
            # If the server dies, the client would wait for its answer, and this process for the next request.
            threading.Thread(target=lambda: server.wait() and os._exit(1), daemon=True).start()
            pipe = cast("BinaryIO", server.stdin)
            for each in requests(sys.stdin.buffer, may):
                pipe.write(each)
                pipe.flush()
        sys.exit(server.returncode)
    if (argv := allowed(requested, may)) is None:
        raise PermissionError(f"command not allowed: {requested!r}")
    os.execvp(argv[0], argv)  # noqa: S606


if __name__ == "__main__":
    try:
        main()
    except PermissionError as error:
        sys.exit(f"nova-ssh: {error}. A host may use only the files of a guest that Nova's API has told to migrate")
