"""Reads and writes the data of RBD images.

Arguments: `checksum|write`, ceph.conf, and a JSON object KEY -> [user, keyring, POOL/IMAGE[@SNAPSHOT]].
Prints a JSON object KEY -> {bytes, sha256}, or {error}.
"""

import hashlib
import importlib
import json
import os
import sys
from concurrent.futures import ThreadPoolExecutor
from typing import Any

BLOCK = 64 * 1024
_TIMEOUTS = {"client_mount_timeout": "20", "rados_mon_op_timeout": "30", "rados_osd_op_timeout": "30"}


def checksum(image: Any) -> str:
    """Hashes the blocks that are not all zeros, each with its offset, and reads only allocated ones.

    The result depends on the content alone, so flattening, copying or extending an image does not change it.
    """
    offsets: set[int] = set()

    def extent(start: int, length: int, exists: bool) -> None:
        if exists:
            offsets.update(range(start - start % BLOCK, start + length, BLOCK))

    size, digest = image.size(), hashlib.sha256()
    image.diff_iterate(0, size, None, extent, include_parent=True)
    for offset in sorted(offsets):
        if data := image.read(offset, min(BLOCK, size - offset)).rstrip(b"\0"):
            digest.update(b"%d %d " % (offset, len(data)) + data)
    return digest.hexdigest()


def main(verb: str, conf: str, wanted: str) -> None:
    rados: Any = importlib.import_module("rados")
    rbd: Any = importlib.import_module("rbd")
    images: dict[str, list[str]] = json.loads(wanted)
    clusters: dict[str, Any] = {}
    for user, keyring in {(user, keyring) for user, keyring, _ in images.values()}:
        clusters[user] = rados.Rados(conffile=conf, rados_id=user, conf={"keyring": keyring, **_TIMEOUTS})
        clusters[user].connect()

    def visit(key: str) -> dict[str, Any]:
        user, _, spec = images[key]
        pool, _, name = spec.partition("/")
        name, _, snapshot = name.partition("@")
        try:
            with (
                clusters[user].open_ioctx(pool) as ioctx,
                rbd.Image(ioctx, name, snapshot=snapshot or None, read_only=verb != "write") as image,
            ):
                if verb == "write":
                    # The last object is the first that a truncation destroys.
                    image.write(os.urandom(BLOCK), (image.size() - 1) // (step := image.stat()["obj_size"]) * step)
                    image.flush()
                return {"bytes": image.size(), "sha256": checksum(image)}
        except (rados.Error, rbd.Error) as error:
            return {"error": f"{spec}: {error}"}

    with ThreadPoolExecutor(4) as threads:
        print(json.dumps(dict(zip(images, threads.map(visit, images), strict=True))))
    for cluster in clusters.values():
        cluster.shutdown()


if __name__ == "__main__":
    main(*sys.argv[1:])
