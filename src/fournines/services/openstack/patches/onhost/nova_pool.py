"""Gets the usage of Nova's Ceph pool through librados instead of a subprocess.

Nova 31.0 runs `ceph df` twice a minute on each host. That costs 0.4 s of a slow core to start, for a query of 0.02 s.
"""

import json
from importlib import import_module
from typing import Any


def pool_info(pool: str, output: "dict[str, Any]") -> "dict[str, int]":
    """The pool's usage in bytes, in Nova's format, from the output of `ceph df`. Raises LookupError if it is absent."""
    for each in output["pools"]:
        if each["name"] == pool:
            stats = each["stats"]
            return {"total": output["stats"]["total_bytes"], "free": stats["max_avail"], "used": stats["bytes_used"]}
    raise LookupError(f"there is no pool {pool}")


def query_monitors_directly() -> None:
    """Applies the patch."""
    rbd: Any = import_module("nova.storage.rbd_utils")

    def get_pool_info(driver: Any) -> "dict[str, int]":
        with rbd.RADOSClient(driver) as client:
            # In a native thread, since the call blocks while the monitors have no quorum.
            failed, output, why = rbd.tpool.execute(
                client.cluster.mon_command, '{"prefix": "df", "format": "json"}', b""
            )
        if failed:
            raise rbd.exception.StorageError(reason=f"Could not determine disk usage: {why}")
        return pool_info(driver.pool, json.loads(output))

    rbd.RBDDriver.get_pool_info = get_pool_info
