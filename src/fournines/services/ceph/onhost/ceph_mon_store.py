"""Creates the local monitor's store unless it exists. An incomplete store from an interrupted run is recreated.

    ceph_mon_store.py NAME CONFIGURATION KEYRING
    ceph_mon_store.py lost NAME    exits 0 if that would be refused; reads {"peers": [HOST:PORT], "disks": {PATH: UUID}}

It is refused if this host's OSDs have data and no other monitor runs: new monitors would form an empty cluster with
the same fsid, whose maps contradict those of the OSDs.
"""

import configparser
import json
import os
import shutil
import socket
import subprocess
import sys
import tempfile
from collections.abc import Iterable, Mapping
from contextlib import suppress
from pathlib import Path

HOME = "/var/lib/ceph"
LOST = "its monitor has no store and no other monitor responds, but its OSDs hold data"


def has_osd_store(disk: str) -> bool:
    with suppress(OSError), open(disk, "rb") as file:
        return file.read(32).startswith((b"bluestore block device\n", b"LUKS\xba\xbe"))
    return False


def is_own(disk: str, uuid: str) -> bool:
    """Another cluster's data is for `--wipe` to decide."""
    if not has_osd_store(disk):
        return False
    with open(disk, "rb") as file:
        return uuid.encode() in file.read(128)


def is_lost(name: str, peers: Iterable[str], disks: Mapping[str, str]) -> bool:
    if os.path.exists(f"{HOME}/mon/ceph-{name}/done") or not any(map(is_own, disks, disks.values())):
        return False
    for host, _, port in (peer.rpartition(":") for peer in peers):
        with suppress(OSError), socket.create_connection((host, int(port)), timeout=2):
            return False
    return True


def read(configuration: str) -> configparser.ConfigParser:
    wanted = configparser.ConfigParser(delimiters=("=",))
    wanted.optionxform = str  # type: ignore[method-assign,assignment]
    wanted.read(configuration)
    return wanted


def write_monmap(configuration: str, path: str) -> None:
    wanted = read(configuration)
    mons = [word for mon, address in wanted["mons"].items() for word in ("--addv", mon, f"[{address}]")]
    command = ["monmaptool", "--create", "--fsid", wanted["store"]["fsid"], *mons, path]
    subprocess.run(command, stdout=sys.stderr, check=True)


def mark_done(store: str) -> None:
    """Ceph's own tools look for these markers."""
    for mark in ("systemd", "done"):
        with open(f"{store}/{mark}", "w", encoding="ascii") as file:
            os.fsync(file.fileno())
    descriptor = os.open(store, os.O_RDONLY)
    os.fsync(descriptor)
    os.close(descriptor)


def local_disks() -> "dict[str, str]":
    osds = (json.loads(each.read_text()) for each in Path(HOME).glob("osd/*/fournines.json"))
    return {each["block"]: each["uuid"] for each in osds}


def main() -> int:
    name, configuration, keyring = sys.argv[1:]
    store = f"{HOME}/mon/ceph-{name}"
    if os.path.exists(f"{store}/done"):
        return 0
    peers = [address.removeprefix("v2:") for mon, address in read(configuration)["mons"].items() if mon != name]
    if is_lost(name, peers, local_disks()):
        sys.exit(f"{name}: {LOST}. Start another monitor; if all are lost: nines restore --ceph-monitors")
    shutil.rmtree(store, ignore_errors=True)
    os.makedirs(store, 0o750)
    shutil.chown(store, "ceph", "ceph")
    with tempfile.TemporaryDirectory() as folder:
        shutil.chown(folder, "ceph", "ceph")
        write_monmap(configuration, monmap := f"{folder}/monmap")
        mkfs = ["ceph-mon", "--mkfs", "-i", name, "--monmap", monmap, "--keyring", keyring]
        subprocess.run([*mkfs, "--setuser", "ceph", "--setgroup", "ceph"], check=True)
    mark_done(store)
    return 0


def check(name: str) -> int:
    if lost := is_lost(name, **json.load(sys.stdin)):
        print(LOST)
    return 0 if lost else 1


if __name__ == "__main__":
    sys.exit(check(sys.argv[2]) if len(sys.argv) == 3 else main())
