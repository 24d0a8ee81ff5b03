"""On a compute host: has QEMU snapshot all disks of a guest at one instant, when the off-site backup asks for it.

QEMU holds each disk's writes back until the last snapshot exists. It needs nothing from the guest, and leaves nothing
to undo if this program dies.

offsite_guests.py CONFIG      {host, ceph: {user, keyring}}
"""

import contextlib
import json
import re
import subprocess
import sys
import time
from collections.abc import Collection
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from typing import Any

from fournines.commands import capture
from fournines.services.offsite.onhost.offsite_ceph import Ceph
from fournines.services.offsite.onhost.offsite_instant import POLL_S, POOL, answer_name, request_name
from fournines.services.offsite.onhost.offsite_restic import OffsiteError
from fournines.services.openstack.patches.onhost.nova_snapshots import PREFIX

_GUEST = re.compile(r"[0-9a-f]{8}(-[0-9a-f]{4}){3}-[0-9a-f]{12}")
_SNAPSHOT = re.compile(rf"{re.escape(PREFIX)}[\d.]+")
_AT_ONCE = 4


def _monitor(guest: str, command: str, **arguments: object) -> Any:
    message = json.dumps({"execute": command, "arguments": arguments})
    try:
        done = capture("virsh", "--connect=qemu:///system", "qemu-monitor-command", guest, message, timeout=120)
    except subprocess.TimeoutExpired:
        raise OffsiteError("QEMU does not respond") from None
    if done.returncode:
        raise OffsiteError(done.stderr.strip()[-300:])
    answer = json.loads(done.stdout)
    if "error" in answer:
        raise OffsiteError(answer["error"]["desc"])
    return answer["return"]


def nodes(blocks: "list[dict[str, Any]]", images: "Collection[str]") -> "list[str]":
    """QEMU's root nodes of those RBD images that the guest can write. `blocks`: the result of `query-block`. Pure."""
    writable = [each["inserted"] for each in blocks if "inserted" in each and not each["inserted"]["ro"]]
    return [each["node-name"] for each in writable if {*re.findall(r"[\w.-]+", each["file"])} & {*images}]


def snapshot(guest: str, images: "Collection[str]", name: str) -> str:
    """Why it failed; empty if it did not."""
    # Any compute host can write a request.
    if not _GUEST.fullmatch(guest) or not _SNAPSHOT.fullmatch(name):
        return "the request is malformed"
    try:
        kind = "blockdev-snapshot-internal-sync"
        own = nodes(_monitor(guest, "query-block"), images)
        if not own:
            return "its QEMU has none of them"
        _monitor(guest, "transaction", actions=[{"type": kind, "data": {"device": it, "name": name}} for it in own])
    except OffsiteError as error:
        return str(error)
    return ""


def answer(ceph: Ceph, ioctx: Any, host: str) -> None:
    """Serves the host's request, if it has a new one."""
    request = ceph.read_json(ioctx, request_name(host))
    if not request:
        return
    last: dict[str, Any] = ceph.read_json(ioctx, answer_name(host)) or {}
    if last.get("snapshot") == request["snapshot"]:
        return
    results: dict[str, str] = {}

    def report() -> None:
        ioctx.write_full(answer_name(host), json.dumps({"snapshot": request["snapshot"], "guests": results}).encode())

    def serve(guest: str) -> str:
        if ceph.read_json(ioctx, request_name(host)) != request:
            return "the backup no longer waits"
        return snapshot(guest, request["guests"][guest], request["snapshot"])

    report()
    with ThreadPoolExecutor(_AT_ONCE) as threads:
        for guest, result in zip(request["guests"], threads.map(serve, request["guests"]), strict=True):
            results[guest] = result
            report()


def main(config: str) -> None:
    settings = json.loads(Path(config).read_text())
    with Ceph(settings) as ceph, ceph.pool(POOL) as ioctx:
        while True:
            with contextlib.suppress(ceph.rados.TimedOut):
                answer(ceph, ioctx, settings["host"])
            time.sleep(POLL_S)


if __name__ == "__main__":
    try:
        main(sys.argv[1])
    except OffsiteError as error:
        sys.exit(str(error))
