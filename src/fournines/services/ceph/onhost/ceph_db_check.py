"""Prints why this host's block.db devices cannot serve their OSDs, and exits 0 if there is a reason.

Standard input is a JSON list of {device, plan: see `ceph_db_shares.py`; null for an undivided device, osds: id ->
UUID}. Foreign data and missing devices are the agent's concern.
"""

import contextlib
import json
import os
import sys
from collections.abc import Iterator
from typing import Any

from fournines.services.ceph.onhost.ceph_db_shares import (
    can_be_divided,
    device_size,
    divided,
    free_shares,
    head,
    shares,
)

HOME = "/var/lib/ceph/osd"


def blockers(device: str, plan: "dict[str, Any] | None", osds: "dict[str, str]") -> Iterator[str]:
    first = head(device)
    taken = shares(device) if divided(device) else {}
    new = [number for number, uuid in osds.items() if uuid not in taken]
    if plan is None:
        if taken and new:
            yield f"{device} is divided into shares; set db_slots on its disk"
        return
    if not first:
        return
    if not can_be_divided(device):
        yield f"{device} is not a whole disk, so it cannot be shared"
    elif made := [f"osd.{number}" for number in new if os.path.exists(f"{HOME}/ceph-{number}/ready")]:
        yield f"the block.db of {', '.join(made)} cannot be moved to a share of {device}"
    elif first.startswith(plan["signature"].encode()):
        free = free_shares(device_size(device), list(taken.values()), plan["slots"])
        slots = len(taken) + len(free)
        if len(new) > len(free):
            yield f"{device} has {len(free)} of {slots} shares free, for {len(new)} new disks"
        elif plan["stated"] and slots != plan["slots"]:
            yield f"{device} has {slots} shares, so db_slots cannot become {plan['slots']}"


def main() -> int:
    found: list[str] = []
    for wanted in json.load(sys.stdin):
        # A dead device must not block the apply that removes its disks.
        with contextlib.suppress(OSError):
            found += blockers(**wanted)
    print("\n".join(f"{sys.argv[1]}: {line}" for line in found))
    return 0 if found else 1


if __name__ == "__main__":
    sys.exit(main())
