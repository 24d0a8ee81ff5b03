"""Stops and removes this host's OSDs other than the given ones, and frees their disks and block.db shares for reuse.

ceph_osd_remove.py ended|end NUMBER[,NUMBER...]   check, or remove

Waits while a running OSD still stores a placement group: it may be the source of a backfill.
"""

import json
import os
import re
import shutil
import subprocess
import sys
import time

from fournines.services.ceph.onhost import ceph_luks
from fournines.services.ceph.onhost.ceph_client import admin_socket
from fournines.services.ceph.onhost.ceph_db_shares import divided, node, release

HOME = "/var/lib/ceph/osd"


def pg_count(number: int) -> int:
    """The OSD's number of placement groups; 0 if it is not running."""
    try:
        return int(admin_socket(f"/run/ceph/ceph-osd.{number}.asok", "status")["num_pgs"])
    except (ConnectionError, FileNotFoundError):
        return 0


def wipe_label(path: str, uuid: str) -> None:
    """Wipe the label if the disk still belongs to that OSD: it may have been replaced and given to another."""
    try:
        with open(path, "r+b") as disk:
            if disk.read(128).startswith(f"bluestore block device\n{uuid}\n".encode()):
                disk.seek(0)
                disk.write(bytes(1 << 20))
                disk.flush()
                os.fsync(disk.fileno())
    except FileNotFoundError:
        pass
    except OSError as error:
        print(f"{os.path.realpath(path)} was not wiped: {error.strerror}")


def erase_volume(device: str, uuid: str, role: str) -> None:
    ceph_luks.lock(uuid, role)
    try:
        if volume := node(device, uuid) if divided(device) else device:
            ceph_luks.erase(volume, uuid)
    except OSError as error:
        print(f"{device} was not erased: {error.strerror}")


def remove(number: int) -> None:
    while left := pg_count(number):
        print(f"osd.{number} still stores {left} placement groups", flush=True)
        time.sleep(1)
    subprocess.run(["systemctl", "disable", "--now", f"ceph-osd@{number}.service"], check=True)
    device_file = f"{HOME}/ceph-{number}/fournines.json"
    # Missing if an interrupted run had begun to remove the folder.
    if os.path.exists(device_file):
        with open(device_file, encoding="utf-8") as file:
            wanted = json.load(file)
        for name in ("block", "block.db"):
            wipe_label(f"{HOME}/ceph-{number}/{name}", wanted["uuid"])
            if wanted.get("encrypted") and wanted[name]:
                erase_volume(wanted[name], wanted["uuid"], name)
        if device := wanted.get("block.db"):
            try:
                release(device, wanted["uuid"])
            except OSError as error:
                print(f"no share of {device} was freed: {error.strerror}")
    shutil.rmtree(f"{HOME}/ceph-{number}")
    print(f"osd.{number} removed")


def main() -> int:
    mode, numbers = sys.argv[1:]
    wanted = {int(number) for number in numbers.split(",") if number}
    here = {int(found[1]) for name in os.listdir(HOME) if (found := re.fullmatch(r"ceph-([0-9]+)", name))}
    left = sorted(here - wanted)
    if mode == "ended":
        print("OSDs not yet removed:", left)
        return 1 if left else 0
    for number in left:
        remove(number)
    return 0


if __name__ == "__main__":
    sys.exit(main())
