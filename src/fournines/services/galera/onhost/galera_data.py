"""What a Galera member's own data says: the position of its history, and the last primary component that it was in."""

import contextlib
import os
import re
import subprocess

from fournines.services.galera.onhost.galera_rule import NO_HISTORY

GRASTATE = "/var/lib/mysql/grastate.dat"
VIEW = "/var/lib/mysql/gvwstate.dat"
"""Galera's own: the last primary component that this member was in."""


def read_grastate(text: str) -> tuple[str, int | None]:
    """(uuid, seqno) of a grastate.dat; seqno None after a crash, when only InnoDB knows it."""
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
    """As `read_view`, of this member."""
    try:
        with open(VIEW, encoding="utf-8") as file:
            return read_view(file.read())
    except FileNotFoundError:
        return "", 0


def keep_view() -> None:
    """Put the last view on disk: after a loss of power, an older one would have this member wait for others."""
    with contextlib.suppress(OSError), open(VIEW, encoding="utf-8") as file:
        os.fsync(file.fileno())


def saved() -> tuple[str, int | None]:
    """As `read_grastate`, of this member. While mariadbd runs its seqno is None too."""
    try:
        with open(GRASTATE, encoding="utf-8") as file:
            return read_grastate(file.read())
    except FileNotFoundError:
        return NO_HISTORY, -1


def recover() -> tuple[str, int]:
    """The position that this member's data holds. Raises RuntimeError when mariadbd cannot tell."""
    uuid, seqno = saved()
    if seqno is not None:
        return uuid, seqno
    # It brings all of its data up to the last commit first, on a slow disk for as long as that takes. Ended in the
    # middle it would begin anew, for ever.
    done = subprocess.run(
        ["/usr/sbin/mariadbd", "--wsrep-recover", "--log-error=/dev/stderr", "--user=mysql"],
        capture_output=True,
        text=True,
        errors="replace",
        check=False,
    )
    found = re.findall(r"Recovered position:?\s*([0-9a-f-]{36}):(-?\d+)", done.stderr + done.stdout)
    if not found:
        raise RuntimeError("mariadbd --wsrep-recover told no position: " + (done.stderr + done.stdout)[-500:])
    return found[-1][0], int(found[-1][1])
