"""Prepares a failover disk. Standard input is {service, backing, device, uuid}; with DRBD the two devices differ.

    obstacle                prints why the disk must not be used, and exits 0; else exits 1
    attached, attach        DRBD has its metadata on this host's disk
    formatted, format       the file system exists
    registered, register    this host has seen it

Invariant: nothing is written to a disk unless it is blank, or this host began to prepare it and did not finish. A
blank disk is refused on a host that has seen the file system, since the daemon would start without its data.
"""

import json
import os
import stat
import sys

from fournines.commands import capture, output_of
from fournines.polling import wait_until

request: "dict[str, str]" = json.load(sys.stdin)
service, backing, device, uuid = (request[key] for key in ("service", "backing", "device", "uuid"))
replicated = device != backing
STATE = os.environ.get("NINES_DISK_STATE", "/var/lib/fournines")
BEGUN, SEEN, ATTACHED = (f"{STATE}/{service}-disk.{name}" for name in ("begun", "seen", "attached"))
MINIMUM = 1 << 30


def program(*argv: str, check: bool = True) -> str:
    return (output_of(*argv) if check else capture(*argv).stdout).strip()


def mark(path: str) -> None:
    os.makedirs(STATE, exist_ok=True)
    with open(path, "w", encoding="utf-8") as file:
        file.write(backing)
    program("sync", path, STATE)


def marked(path: str) -> bool:
    """Whether the mark exists, and is for this disk."""
    try:
        with open(path, encoding="utf-8") as file:
            return file.read() == backing
    except FileNotFoundError:
        return False


def content() -> str:
    """`ours`, `drbd`, a description of other data, or empty for a blank disk. Raises OSError."""
    import mmap

    # Past the page cache, which does not follow another host's writes.
    head, descriptor = mmap.mmap(-1, 1 << 20), os.open(backing, os.O_RDONLY | os.O_DIRECT)
    try:
        os.readv(descriptor, [head])
    finally:
        os.close(descriptor)
    # The UUID in ext4's superblock.
    if head[1128:1144].hex() == uuid.replace("-", ""):
        return "ours"
    probed = dict(
        line.split("=", 1)
        for line in program("blkid", "-p", "-o", "export", backing, check=False).split("\n")
        if "=" in line
    )
    return probed.get("TYPE") or probed.get("PTTYPE") or ("unrecognized data" if head[:].strip(b"\0") else "")


def obstacle() -> str:
    try:
        if not stat.S_ISBLK(os.stat(backing).st_mode):
            return "is not a block device"
        with open(backing, "rb") as disk:
            if disk.seek(0, os.SEEK_END) < MINIMUM:
                return "is smaller than 1 GiB"
        found = content()
    except OSError as error:
        return f"cannot be read: {error.strerror}"
    if found == "ours" or marked(BEGUN) or (replicated and marked(ATTACHED)):
        return ""
    if found:
        return f"is not empty ({found})"
    if os.path.exists(SEEN) and not replicated:
        return (
            f"is blank, but {service} had data; to start empty and restore a backup, remove {SEEN} on each controller"
        )
    return ""


def refuse_obstacle() -> None:
    if problem := obstacle():
        sys.exit(f"{backing} {problem}")


def disks() -> str:
    """DRBD's disk states, such as UpToDate/Inconsistent."""
    return program("drbdadm", "dstate", service, check=False)


def attached() -> bool:
    # A new disk has no metadata. Until the file system is known, the device must also be up for the next steps.
    return marked(ATTACHED) and content() != "" and (os.path.exists(SEEN) or "/" in disks())


def attach() -> None:
    refuse_obstacle()
    program("modprobe", "drbd")
    if (found := content()) == "" or (found == "ours" and not marked(ATTACHED)):
        # A reinstalled host's old copy is replaced from its peer too, unless it still has its metadata.
        if found == "" or not program("drbdadm", "get-gi", service, check=False):
            program("drbdadm", "down", service, check=False)
            mark(ATTACHED)
            program("drbdadm", "--", "--force", "create-md", service)
        mark(ATTACHED)
    program("drbdadm", "adjust", service)


def formatted() -> bool:
    if marked(BEGUN):
        return False
    return (os.path.exists(SEEN) or "UpToDate" in disks()) if replicated else content() == "ours"


def connect() -> None:
    if not wait_until(lambda: "/" in (state := disks()) and not state.endswith("/DUnknown"), 120, 1):
        sys.exit(f"DRBD did not reach its peer within 120 s; disk states: {disks()}")


def format_() -> None:
    refuse_obstacle()
    if replicated:
        connect()
        if formatted():
            return
        if not marked(BEGUN) and (disks() != "Inconsistent/Inconsistent" or content() == "ours"):
            sys.exit(f"DRBD has data for {service}, but no up-to-date copy ({disks()}): see docs/plan/pair.md")
    mark(BEGUN)
    if replicated:
        if disks() == "Inconsistent/Inconsistent":
            # Skips the initial synchronization of two blank disks.
            program("drbdadm", "--", "--clear-bitmap", "new-current-uuid", service)
        program("drbdadm", "primary", service)
    program("mkfs.ext4", "-q", "-F", "-U", uuid, "-L", service, device)
    if replicated:
        program("drbdadm", "secondary", service)
    os.unlink(BEGUN)
    program("sync", STATE)


def register() -> None:
    if not replicated and content() != "ours":
        sys.exit(f"{backing} lacks the file system that the first controller created: it is not the same LUN")
    mark(SEEN)


if (verb := sys.argv[1]) == "obstacle":
    found_obstacle = obstacle()
    print(found_obstacle and f"{backing} (services.{service}.device) {found_obstacle}")
    sys.exit(not found_obstacle)
if verb in (checks := {"attached": attached, "formatted": formatted, "registered": lambda: os.path.exists(SEEN)}):
    sys.exit(not checks[verb]())
{"attach": attach, "format": format_, "register": register}[verb]()
