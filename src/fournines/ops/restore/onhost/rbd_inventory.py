"""Prints the RBD images of a pool as JSON: name -> {size, created, snapshots, luks, watched}.

Standard input: {conf, cluster, user, options, pool, since}. Without `since` it only tests that the pool can be listed.
"""

import calendar
import importlib
import json
import sys
from concurrent.futures import ThreadPoolExecutor
from typing import Any

_TIMEOUTS = {"client_mount_timeout": "30", "rados_mon_op_timeout": "60", "rados_osd_op_timeout": "120"}
_LUKS = b"LUKS\xba\xbe"


def describe(image: Any, since: float) -> "dict[str, object]":
    created = calendar.timegm(image.create_timestamp().utctimetuple())
    return {
        "size": image.size(),
        "created": created,
        "snapshots": {
            each["name"]: (each["size"], calendar.timegm(image.get_snap_timestamp(each["id"]).utctimetuple()))
            for each in image.list_snaps()
        },
        "luks": created > since and image.size() >= len(_LUKS) and image.read(0, len(_LUKS)) == _LUKS,
        "watched": bool(list(image.watchers_list())),
    }


def main(request: "dict[str, Any]") -> "dict[str, object]":
    rados, rbd = importlib.import_module("rados"), importlib.import_module("rbd")
    login = {"conffile": request["conf"], "clustername": request["cluster"], "rados_id": request["user"]}
    with rados.Rados(**login, conf=_TIMEOUTS | request["options"]) as cluster:
        if not cluster.pool_exists(request["pool"]):
            return {}
        with cluster.open_ioctx(request["pool"]) as pool, ThreadPoolExecutor(16) as threads:

            def read(name: str) -> "dict[str, object] | None":
                try:
                    # A read-only client takes no lock and is no watcher.
                    image = rbd.Image(pool, name, read_only=True)
                except rbd.ImageNotFound:
                    return None
                with image:
                    return describe(image, request["since"])

            names = rbd.RBD().list(pool)
            if request["since"] is None:
                return {}
            return {name: each for name, each in zip(names, threads.map(read, names), strict=True) if each}


if __name__ == "__main__":
    try:
        print(json.dumps(main(json.load(sys.stdin))))
    except Exception as error:  # librados and librbd have no common base class.
        sys.exit(str(error))
