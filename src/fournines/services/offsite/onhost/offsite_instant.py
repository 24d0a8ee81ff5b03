"""Snapshots each guest's disks at one instant, as a power cut would leave them.

RBD snapshots one image at a time, and its group snapshots would keep customers from deleting a volume. So a guest with
several open disks needs its QEMU, which `offsite_guests.py` asks on each compute host.
"""

import contextlib
import json
import time
from collections import defaultdict
from collections.abc import Mapping, Sequence

from fournines.services.backup.onhost.backup_dump import progress
from fournines.services.offsite.onhost.offsite_ceph import Ceph
from fournines.services.offsite.onhost.offsite_plan import Item
from fournines.services.offsite.onhost.offsite_restic import OffsiteError

POOL = "vms"
POLL_S = 5
_SILENCE_S = 150
"""Longer than the compute host waits for one QEMU."""
Guest = tuple[str, str]
"""Its ID and its host."""


def request_name(host: str) -> str:
    return f"fournines-offsite.request.{host}"


def answer_name(host: str) -> str:
    return f"fournines-offsite.answer.{host}"


def groups(items: "Sequence[Item]") -> "dict[Guest, list[Item]]":
    """The guests that have several disks."""
    found = defaultdict[Guest, list[Item]](list)
    for item in items:
        for guest, host in item.get("guests", ()):
            found[guest, host].append(item)
    return {guest: disks for guest, disks in found.items() if len(disks) > 1}


def open_disks(ceph: Ceph, disks: "Sequence[Item]") -> int:
    """How many of them a client may write to."""

    def is_open(item: Item) -> bool:
        try:
            with ceph.image(item["pool"], item["image"], read_only=True) as image:
                return bool(image and [*image.watchers_list()])
        except OffsiteError:
            return True

    return sum(map(is_open, disks))


def ask_hosts(ceph: Ceph, guests: "Mapping[Guest, Sequence[Item]]", name: str) -> "dict[Guest, str]":
    """Has the guests' hosts create snapshots of that name. Returns why each failed; empty if it did not."""
    requests = defaultdict[str, dict[str, list[str]]](dict)
    for (guest, host), disks in guests.items():
        requests[host][guest] = [each["image"] for each in disks]
    answers: dict[str, dict[str, str]] = {host: {} for host in requests}
    with ceph.pool(POOL) as ioctx:
        for host, own in requests.items():
            ioctx.write_full(request_name(host), json.dumps({"snapshot": name, "guests": own}).encode())
        heard = time.monotonic()
        while waiting := [host for host in requests if not requests[host].keys() <= answers[host].keys()]:
            if time.monotonic() - heard > _SILENCE_S:
                break
            progress(f"the snapshots of guests on {', '.join(waiting[:5])}")
            time.sleep(1)
            for host in waiting:
                with contextlib.suppress(ValueError, KeyError, TypeError):
                    found = ceph.read_json(ioctx, answer_name(host))
                    served = {
                        guest: str(found["guests"][guest]) for guest in requests[host] if guest in found["guests"]
                    }
                    if found["snapshot"] == name and len(served) > len(answers[host]):
                        answers[host] = served
                        heard = time.monotonic()
        for host in requests:
            with contextlib.suppress(ceph.rados.ObjectNotFound):
                ioctx.remove_object(request_name(host))
    return {(guest, host): answers[host].get(guest, f"{host} did not answer") for guest, host in guests}
