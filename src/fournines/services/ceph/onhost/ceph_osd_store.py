"""Creates an OSD's BlueStore on first start, and activates it on later starts.

ceph_osd_store.py NUMBER, as root, before the OSD starts. Exits 1 without touching the disk if it holds anything else,
or if it cannot be determined whether the store is complete.
"""

import json
import os
import shutil
import subprocess
import sys
from typing import Any

from fournines.services.ceph.onhost import ceph_luks, ceph_osd_backoff
from fournines.services.ceph.onhost.ceph_db_shares import allocate, divided, node

HOME = "/var/lib/ceph/osd"
HEAD = 1 << 20
MKFS_FILES = ("ready", "whoami", "mkfs_done", "ceph_fsid", "fsid", "type")
"""Files that mkfs writes to the OSD's folder. `ready` is written last, so it is removed first."""


def has_label(path: str, uuid: str) -> bool:
    """True if the disk has this OSD's label, complete store or not; False if it is empty. Exits otherwise."""
    with open(path, "rb") as disk:
        head = disk.read(HEAD)
    if head.strip(b"\0") and not head.startswith(f"bluestore block device\n{uuid}\n".encode()):
        sys.exit(f"{path} holds data that does not belong to OSD {uuid}: not touched")
    return bool(head.strip(b"\0"))


def complete(path: str) -> bool:
    """Whether mkfs finished on the disk. Exits if the label cannot be read."""
    command = ["ceph-bluestore-tool", "show-label", "--dev", path]
    result = subprocess.run(command, capture_output=True, text=True, check=False)
    if result.returncode:
        message = result.stderr.strip()[-500:] or f"exit {result.returncode}"
        sys.exit(f"{path} holds a store, and its label cannot be read: not touched. {' '.join(command)}: {message}")
    return dict(next(iter(json.loads(result.stdout).values()))).get("mkfs_done") == "yes"


def wipe_incomplete(folder: str, block: str, db: "str | None", uuid: str) -> None:
    """Wipe what an interrupted mkfs left."""
    on_block, on_db = has_label(block, uuid), bool(db) and has_label(str(db), uuid)
    if not on_block and (on_db or os.path.exists(f"{folder}/ready")):
        # The cluster relies on this OSD's data, and might accept an empty store as up to date.
        sys.exit(
            f"{block} is empty, but OSD {uuid} had a store: not recreated. If the disk was replaced, give it a new "
            "name in the cloud file and remove the old entry"
        )
    for name in MKFS_FILES:
        if os.path.exists(f"{folder}/{name}"):
            os.unlink(f"{folder}/{name}")
    descriptor = os.open(folder, os.O_RDONLY)
    os.fsync(descriptor)
    os.close(descriptor)
    # The block device's label is written first, so it is wiped last.
    for path in [str(db)] * on_db + [block] * on_block:
        with open(path, "r+b") as disk:
            disk.write(bytes(HEAD))
            disk.flush()
            os.fsync(disk.fileno())


def db_path(wanted: "dict[str, Any]", *, new: bool) -> "str | None":
    """The OSD's block.db: a whole device, or its share of one. Only a `new` OSD is given a share."""
    device, plan = wanted["block.db"], wanted.get("db_shares")
    if not device or not (plan or divided(device)):
        return device
    if plan and new:
        allocate(device, plan)
    found = node(device, wanted["uuid"]) if divided(device) else None
    return found or sys.exit(f"{device} has no share for OSD {wanted['uuid']}: not touched")


def main(number: str) -> int:
    ceph_osd_backoff.wait(number)
    folder = f"{HOME}/ceph-{number}"
    with open(f"{folder}/fournines.json", encoding="utf-8") as file:
        wanted = json.load(file)
    new = not os.path.exists(f"{folder}/ready")
    if wanted.get("encrypted"):
        wanted["block"] = ceph_luks.unlock(wanted["block"], wanted["uuid"], "block", new=new)
    formatted = has_label(wanted["block"], wanted["uuid"]) and complete(wanted["block"])
    db = db_path(wanted, new=new and not formatted)
    if db and wanted.get("encrypted"):
        db = ceph_luks.unlock(db, wanted["uuid"], "block.db", new=new and not formatted)
    links = {"block": wanted["block"], **({"block.db": db} if db else {})}
    if not formatted:
        wipe_incomplete(folder, wanted["block"], db, wanted["uuid"])
    for name, path in links.items():
        shutil.chown(path, "ceph", "ceph")
        link = f"{folder}/{name}"
        if not os.path.islink(link) or os.readlink(link) != path:
            if os.path.lexists(link):
                os.unlink(link)
            os.symlink(path, link)
    if formatted and os.path.exists(f"{folder}/whoami"):
        return 0
    if formatted:
        prime = ["ceph-bluestore-tool", "prime-osd-dir", "--dev", wanted["block"], "--path", folder, "--no-mon-config"]
        subprocess.run(prime, check=True)
        for name in {*os.listdir(folder)} - {"fournines.json", *links}:
            shutil.chown(f"{folder}/{name}", "ceph", "ceph")
    else:
        with open(f"{folder}/type", "w", encoding="ascii") as file:
            file.write("bluestore\n")
        mkfs = [
            "ceph-osd",
            "--cluster",
            "ceph",
            "-i",
            number,
            "--mkfs",
            "--no-mon-config",
            "--osd-uuid",
            wanted["uuid"],
        ]
        subprocess.run([*mkfs, "--setuser", "ceph", "--setgroup", "ceph"], check=True)
    return 0


if __name__ == "__main__":
    sys.exit(main(sys.argv[1]))
