"""Makes an OSD its store on its disk, once, and finds it there again at each start.

ceph_osd_store.py NUMBER, as root, before the OSD starts. A disk that holds anything else is left alone, and so is one
of which it cannot be told whether its store is complete: exit 1.
"""

import json
import os
import shutil
import subprocess
import sys

HOME = "/var/lib/ceph/osd"
HEAD = 1 << 20
MADE = ("ready", "whoami", "mkfs_done", "ceph_fsid", "fsid", "type")
"""What is in the OSD's folder of a store; the first one comes last."""


def begun(path: str, uuid: str) -> bool:
    """Whether there is a store of this OSD, complete or not; else it is empty. Anything else ends this."""
    with open(path, "rb") as disk:
        head = disk.read(HEAD)
    if head.strip(b"\0") and not head.startswith(f"bluestore block device\n{uuid}\n".encode()):
        sys.exit(f"{path} holds something else than the OSD {uuid}: not touched")
    return bool(head.strip(b"\0"))


def complete(path: str) -> bool:
    """Whether making the store there came to its end. Ends this when its label does not say so either way."""
    command = ["ceph-bluestore-tool", "show-label", "--dev", path]
    ran = subprocess.run(command, capture_output=True, text=True, check=False)
    if ran.returncode:
        said = ran.stderr.strip()[-500:] or f"exit {ran.returncode}"
        sys.exit(f"{path} holds a store, and its label cannot be read: not touched. {' '.join(command)}: {said}")
    return dict(next(iter(json.loads(ran.stdout).values()))).get("mkfs_done") == "yes"


def free(folder: str, block: str, db: "str | None", uuid: str) -> None:
    """Make empty what a killed run of ours left."""
    on_block, on_db = begun(block, uuid), bool(db) and begun(str(db), uuid)
    if not on_block and (on_db or os.path.exists(f"{folder}/ready")):
        # The cluster counts on what this OSD had, and may take an empty one for it.
        sys.exit(
            f"{block} is empty, and the OSD {uuid} had a store: not made anew. If the disk was replaced, give the new "
            "one a name of its own in the cloud file, in the place of the old one's"
        )
    for name in MADE:
        if os.path.exists(f"{folder}/{name}"):
            os.unlink(f"{folder}/{name}")
    descriptor = os.open(folder, os.O_RDONLY)
    os.fsync(descriptor)
    os.close(descriptor)
    # Its label is what is written first, and goes last.
    for path in [str(db)] * on_db + [block] * on_block:
        with open(path, "r+b") as disk:
            disk.write(bytes(HEAD))
            disk.flush()
            os.fsync(disk.fileno())


def main(number: str) -> int:
    folder = f"{HOME}/ceph-{number}"
    with open(f"{folder}/fournines.json", encoding="utf-8") as file:
        wanted = json.load(file)
    links = {name: wanted[name] for name in ("block", "block.db") if wanted[name]}
    there = begun(wanted["block"], wanted["uuid"]) and complete(wanted["block"])
    if not there:
        free(folder, wanted["block"], wanted["block.db"], wanted["uuid"])
    for name, path in links.items():
        shutil.chown(path, "ceph", "ceph")
        link = f"{folder}/{name}"
        if not os.path.islink(link) or os.readlink(link) != path:
            if os.path.lexists(link):
                os.unlink(link)
            os.symlink(path, link)
    if there and os.path.exists(f"{folder}/whoami"):
        return 0
    if there:
        prime = ["ceph-bluestore-tool", "prime-osd-dir", "--dev", wanted["block"], "--path", folder, "--no-mon-config"]
        subprocess.run(prime, check=True)
        for name in {*os.listdir(folder)} - {"fournines.json", *links}:
            shutil.chown(f"{folder}/{name}", "ceph", "ceph")
    else:
        with open(f"{folder}/type", "w", encoding="ascii") as file:
            file.write("bluestore\n")
        make = [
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
        subprocess.run([*make, "--setuser", "ceph", "--setgroup", "ceph"], check=True)
    return 0


if __name__ == "__main__":
    sys.exit(main(sys.argv[1]))
