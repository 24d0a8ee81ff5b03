"""Prints the status of this host's OSDs as JSON; keys in `fournines.services.ceph.osd.CephOsd`.

ceph_osd_facts.py facts|health WANTED

WANTED is a JSON file: OSD id -> its disks. Other OSDs on the host are being removed, and are ignored. `health` exits 1
unless every OSD with readable disks is active.
"""

import json
import re
import sys
from typing import Any

from fournines.services.ceph.onhost.ceph_client import admin_socket

SOCKETS = "/run/ceph"
SLOW_S = 5.0
_WRAPPED_S = 2**31
"""Ages are unsigned: a request that arrives during the dump is 2**32 s old."""


def slow_requests(path: str) -> list[dict[str, Any]]:
    """Client requests that have been in flight for at least SLOW_S."""
    found: list[dict[str, Any]] = []
    for op in admin_socket(path, "dump_ops_in_flight").get("ops", []):
        client = op.get("type_data", {}).get("client_info")
        if client and SLOW_S <= float(op["age"]) < _WRAPPED_S:
            address = re.sub(r"^v[12]:", "", client["client_addr"]).split(":")[0]
            seconds, what = round(float(op["age"]), 1), op["description"][:120]
            found.append({"client": client["client"], "address": address, "seconds": seconds, "what": what})
    return found


def dead(path: str) -> bool:
    """Whether the disk is missing or unreadable."""
    try:
        with open(path, "rb") as disk:
            return not disk.read(1)
    except OSError:
        return True


def main(what: str, file: str) -> int:
    try:
        with open(file, encoding="utf-8") as stream:
            wanted: dict[str, list[str]] = json.load(stream)
    except FileNotFoundError:
        wanted = {}
    up: list[int] = []
    down: list[int] = []
    gone: dict[str, str] = {}
    slow: list[dict[str, Any]] = []
    for number, disks in wanted.items():
        path = f"{SOCKETS}/ceph-osd.{number}.asok"
        try:
            active = admin_socket(path, "status").get("state") == "active"
            if what == "facts":
                slow += slow_requests(path)
        except (OSError, ValueError, KeyError):
            active = False
        (up if active else down).append(int(number))
        if not active:
            gone.update((number, disk) for disk in disks if dead(disk))
    print(json.dumps({"up": up, "down": down, "dead": gone, "slow": slow}))
    return 1 if what == "health" and (len(down) > len(gone) or not wanted) else 0


if __name__ == "__main__":
    sys.exit(main(*sys.argv[1:]))
