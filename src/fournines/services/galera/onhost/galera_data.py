"""Reads a Galera member's on-disk state: its replication position and its last primary component."""

import contextlib
import os
import re
import subprocess

from fournines.services.galera.onhost.galera_rule import NO_HISTORY

GRASTATE = "/var/lib/mysql/grastate.dat"
VIEW = "/var/lib/mysql/gvwstate.dat"
"""Written by Galera: the last primary component that this member belonged to."""


def read_grastate(text: str) -> tuple[str, int | None]:
    """(uuid, seqno) from a grastate.dat. seqno is None after a crash, when only InnoDB recovery can find it."""
    uuid = re.search(r"^uuid:\s*(\S+)", text, re.M)
    seqno = re.search(r"^seqno:\s*(-?\d+)", text, re.M)
    history = uuid.group(1) if uuid else NO_HISTORY
    number = int(seqno.group(1)) if seqno else -1
    if history == NO_HISTORY:
        return NO_HISTORY, -1
    return history, number if number >= 0 else None


def read_view(text: str) -> tuple[str, int]:
    """(id, number of members) of the primary component in a gvwstate.dat; ("", 0) when there is none."""
    found = re.search(r"^view_id:\s*(\S.*\S)\s*$", text, re.M)
    return (found.group(1), len(re.findall(r"^member:", text, re.M))) if found else ("", 0)


def last_view() -> tuple[str, int]:
    """`read_view` of this member's file."""
    try:
        with open(VIEW, encoding="utf-8") as file:
            return read_view(file.read())
    except FileNotFoundError:
        return "", 0


def sync_view() -> None:
    """Flushes gvwstate.dat: after a power loss, a stale view would make this member wait for former peers."""
    with contextlib.suppress(OSError), open(VIEW, encoding="utf-8") as file:
        os.fsync(file.fileno())


def saved_position() -> tuple[str, int | None]:
    """`read_grastate` of this member's file. seqno is also None while mariadbd runs."""
    try:
        with open(GRASTATE, encoding="utf-8") as file:
            return read_grastate(file.read())
    except FileNotFoundError:
        return NO_HISTORY, -1


def recover() -> tuple[str, int]:
    """This member's position, by InnoDB recovery if necessary. Raises RuntimeError if mariadbd reports none."""
    uuid, seqno = saved_position()
    if seqno is not None:
        return uuid, seqno
    # No timeout: crash recovery may take very long on a slow disk, and an interrupted one starts over.
    done = subprocess.run(
        ["/usr/sbin/mariadbd", "--wsrep-recover", "--log-error=/dev/stderr", "--user=mysql"],
        capture_output=True,
        text=True,
        errors="replace",
        check=False,
    )
    found = re.findall(r"Recovered position:?\s*([0-9a-f-]{36}):(-?\d+)", done.stderr + done.stdout)
    if not found:
        raise RuntimeError("mariadbd --wsrep-recover reported no position: " + (done.stderr + done.stdout)[-500:])
    return found[-1][0], int(found[-1][1])
