"""Rebuilds the Ceph monitors' store from a stopped OSD. A store travels as a tar archive.

mon_rebuild.py epochs ID...     on the OSDs' host: prints {id: its newest OSD map} for those that have a store
               export ID        prints a store with that OSD's maps
               rebuild CONF     on a monitor's host: reads that store with a `keyring`; prints the complete store
               install NAME     reads the complete store. The monitor's previous one is kept beside it
"""

import configparser
import json
import os
import shutil
import struct
import sys
import tarfile
import tempfile
import time
from pathlib import Path

from fournines.commands import capture, output_of
from fournines.services.ceph.onhost.ceph_mon_store import has_osd_store, mark_done, write_monmap

OSDS, MONS = Path("/var/lib/ceph/osd"), Path("/var/lib/ceph/mon")
ACTIVATE = "/usr/local/lib/fournines/ceph_osd_store.py"
TIMEOUT_S = 3600


def run(*argv: object) -> str:
    return output_of(*map(str, argv), timeout=TIMEOUT_S)


def objectstore(number: str, operation: str) -> "tuple[str, ...]":
    """As the user ceph, since opening a store may write to its folder."""
    tool = ("ceph-objectstore-tool", "--no-mon-config", "--data-path", f"{OSDS}/ceph-{number}")
    return ("runuser", "-u", "ceph", "--", *tool, "--op", operation)


def newest_map(number: str) -> int:
    """By the output alone: Ceph 18's tool exits with an arbitrary status when it succeeds."""
    done = capture(*objectstore(number, "dump-super"), timeout=TIMEOUT_S)
    try:
        return json.loads(done.stdout)["newest_map"]
    except ValueError:
        sys.exit(f"cannot read osd.{number}: {(done.stderr or done.stdout).strip()[-600:]}")


def epochs(*numbers: str) -> None:
    """An empty or missing disk has no store. Any other error is fatal: that OSD may have the newest map."""
    found: dict[str, int] = {}
    for number in numbers:
        if has_osd_store(json.loads((OSDS / f"ceph-{number}/fournines.json").read_text())["block"]):
            run("python3", ACTIVATE, number)
            found[number] = newest_map(number)
    print(json.dumps(found))


def export(folder: Path, number: str) -> None:
    shutil.chown(folder, "ceph", "ceph")
    # The first pass claims that the maps begin at epoch 1, and the second corrects that.
    for _ in range(2):
        run(*objectstore(number, "update-mon-db"), "--mon-store-path", folder)
    pack(folder)


def skip_client_ids(store: Path, first: int) -> None:
    """A rebuilt store would give out the IDs of earlier clients again. An OSD knows recent requests by client ID and
    number, and acknowledges what looks like a repetition without writing it."""
    tool, value = ("ceph-kvstore-tool", "rocksdb", store / "store.db"), store / "value"
    run(*tool, "get", "auth", "last_committed", "out", value)
    version = int.from_bytes(value.read_bytes(), "little") + 1
    # One AuthMonitor::Incremental: the format, its own versions and length, the type GLOBAL_ID, max_global_id.
    value.write_bytes(struct.pack("<BBBIIQ", 1, 2, 2, 12, 0, first))
    run(*tool, "set", "auth", version, "in", value)
    run(*tool, "set", "auth", "last_committed", "ver", version)
    value.unlink()


def rebuild(folder: Path, configuration: str) -> None:
    unpack(folder)
    skip_client_ids(folder, int(time.time() * 1000))
    write_monmap(configuration, monmap := str(folder / "monmap"))
    run("ceph-monstore-tool", folder, "rebuild", "--", "--keyring", folder / "keyring", "--monmap", monmap)
    os.unlink(monmap)
    keys = configparser.ConfigParser(delimiters=("=",))
    keys.read(folder / "keyring")
    (folder / "keyring").write_text(f'[mon.]\n\tkey = {keys["mon."]["key"]}\n\tcaps mon = "allow *"\n')
    pack(folder)


def install(folder: Path, name: str) -> None:
    unpack(new := folder / "store")
    new.chmod(0o750)
    run("chown", "-R", "ceph:ceph", new)
    os.sync()
    mark_done(str(new))
    if (store := MONS / f"ceph-{name}").exists():
        store.rename(MONS / f"replaced-{name}-{time.strftime('%Y%m%dT%H%M%SZ', time.gmtime())}")
    new.rename(store)
    os.sync()


def pack(folder: Path) -> None:
    with tarfile.open(fileobj=sys.stdout.buffer, mode="w|") as archive:
        for each in sorted(folder.iterdir(), key=lambda each: each.name == "keyring"):
            archive.add(each, each.name)


def unpack(folder: Path) -> None:
    with tarfile.open(fileobj=sys.stdin.buffer, mode="r|") as archive:
        archive.extractall(folder, filter="data")
        # A killed sender looks like the end of the archive, and this is its last member.
        if not (folder / "keyring").exists():
            sys.exit("the store is incomplete")


if __name__ == "__main__":
    verb, *words = sys.argv[1:]
    if verb == "epochs":
        epochs(*words)
    else:
        with tempfile.TemporaryDirectory(dir=MONS if verb == "install" else OSDS.parent) as scratch:
            {"export": export, "rebuild": rebuild, "install": install}[verb](Path(scratch), *words)
