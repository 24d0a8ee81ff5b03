"""How full Nova's pool is, asked without a program of its own; joined before `nova_compute.py`.

Nova (31.0) runs `ceph df` for it twice a minute on each host: a Python that loads for 0.4 s of a slow core, and then
asks what takes 0.02 s.
"""

import json
from importlib import import_module
from typing import Any


def pool_info(pool: str, said: "dict[str, Any]") -> "dict[str, int]":
    """Bytes of that pool, as Nova wants them, in what `ceph df` says. Raises LookupError: there is none."""
    for each in said["pools"]:
        if each["name"] == pool:
            stats = each["stats"]
            return {"total": said["stats"]["total_bytes"], "free": stats["max_avail"], "used": stats["bytes_used"]}
    raise LookupError(f"there is no pool {pool}")


def ask_monitors() -> None:
    """Have Nova ask them itself."""
    rbd: Any = import_module("nova.storage.rbd_utils")

    def asked(driver: Any) -> "dict[str, int]":
        with rbd.RADOSClient(driver) as client:
            # In a thread: it takes as long as monitors have no quorum.
            failed, said, why = rbd.tpool.execute(client.cluster.mon_command, '{"prefix": "df", "format": "json"}', b"")
        if failed:
            raise rbd.exception.StorageError(reason=f"Could not determine disk usage: {why}")
        return pool_info(driver.pool, json.loads(said))

    rbd.RBDDriver.get_pool_info = asked
