"""What the OSDs on this host know, as one JSON object; keys in `fournines.services.ceph.osd.CephOsd`.

ceph_osd_facts.py facts|health WANTED; `health` exits 1 unless each of them is active whose disks live. WANTED is a
file: number of an OSD -> its disks. Others on the host left the spec, and are about to end.
"""

import json
import re
import sys
from typing import Any

from fournines.services.ceph.onhost.ceph_ask import ask

SOCKETS = "/run/ceph"
SLOW_S = 5.0


def waiting(path: str) -> list[dict[str, Any]]:
    """What clients have been waiting for."""
    found: list[dict[str, Any]] = []
    for op in ask(path, "dump_ops_in_flight").get("ops", []):
        client = op.get("type_data", {}).get("client_info")
        if client and float(op["age"]) >= SLOW_S:
            address = re.sub(r"^v[12]:", "", client["client_addr"]).split(":")[0]
            seconds, what = round(float(op["age"]), 1), op["description"][:120]
            found.append({"client": client["client"], "address": address, "seconds": seconds, "what": what})
    return found


def dead(path: str) -> bool:
    """Whether the disk is not there or cannot be read."""
    try:
        with open(path, "rb") as disk:
            return not disk.read(1)
    except OSError:
        return True


def main(what: str, file: str) -> int:
    try:
        with open(file, encoding="utf-8") as told:
            wanted: dict[str, list[str]] = json.load(told)
    except FileNotFoundError:
        wanted = {}
    up: list[int] = []
    down: list[int] = []
    gone: dict[str, str] = {}
    slow: list[dict[str, Any]] = []
    for number, disks in wanted.items():
        path = f"{SOCKETS}/ceph-osd.{number}.asok"
        try:
            active = ask(path, "status").get("state") == "active"
            if what == "facts":
                slow += waiting(path)
        except (OSError, ValueError, KeyError):
            active = False
        (up if active else down).append(int(number))
        if not active:
            gone.update((number, disk) for disk in disks if dead(disk))
    print(json.dumps({"up": up, "down": down, "dead": gone, "slow": slow}))
    return 1 if what == "health" and (len(down) > len(gone) or not wanted) else 0


if __name__ == "__main__":
    sys.exit(main(*sys.argv[1:]))
