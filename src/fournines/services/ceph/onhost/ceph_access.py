"""Tries what users of an external Ceph must be able to do. Prints each failure.

ceph_access.py works    exits 0 if everything works
               refused  exits 0 if Ceph refuses something; a Ceph that does not answer refuses nothing

Standard input is a JSON object: fsid, mon_host, and users: [{name, key, writes: pools, reads: pools, blocklists: an
address that is never blocklisted, or null}].
"""

import contextlib
import errno
import importlib
import json
import sys
import uuid
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from typing import Any

_REFUSALS = (errno.EPERM, errno.EACCES, errno.ENOENT)
_TIMEOUTS = dict.fromkeys(("client_mount_timeout", "rados_mon_op_timeout", "rados_osd_op_timeout"), "8")


def failures(wanted: "dict[str, Any]", user: "dict[str, Any]") -> Iterator["tuple[bool, str]"]:
    """(whether Ceph refused it, description) for each failure."""
    # Only available to Debian's system Python.
    rados: Any = importlib.import_module("rados")
    conf = {"mon_host": wanted["mon_host"], "key": user["key"], "keyring": "", "log_to_stderr": "false", **_TIMEOUTS}
    cluster = rados.Rados(rados_id=user["name"], conf=conf)
    who, doing = f"client.{user['name']}", "log in"
    try:
        cluster.connect()
        if (fsid := cluster.get_fsid()) != wanted["fsid"]:
            yield True, f"the monitors belong to the cluster {fsid}, not {wanted['fsid']}"
            return
        for pool in user["writes"]:
            doing, name = f"write to the pool {pool}", f"fournines-access-{uuid.uuid4().hex}"
            with cluster.open_ioctx(pool) as objects:
                objects.write_full(name, b"test")
                objects.remove_object(name)
        for pool in user["reads"]:
            doing = f"read the pool {pool}"
            with cluster.open_ioctx(pool) as objects, contextlib.suppress(rados.ObjectNotFound):
                objects.stat("rbd_directory")
        if address := user["blocklists"]:
            # Removing an entry that does not exist changes nothing, and needs the same capability as adding one.
            command = {"prefix": "osd blocklist", "range": "range", "blocklistop": "rm", "addr": f"{address}/32"}
            code, _, message = cluster.mon_command(json.dumps(command), b"")
            if code:
                yield -code != errno.ETIMEDOUT, f"{who} cannot run `osd blocklist range`: {message}"
    except rados.Error as error:
        yield getattr(error, "errno", None) in _REFUSALS, f"{who} cannot {doing}: {error}"
    finally:
        cluster.shutdown()


def main(mode: str) -> int:
    wanted = json.load(sys.stdin)

    def of_user(user: "dict[str, Any]") -> "list[tuple[bool, str]]":
        return list(failures(wanted, user))

    with ThreadPoolExecutor() as threads:
        by_user = threads.map(of_user, wanted["users"])
        found = [failure for each in by_user for failure in each]
    lines = dict.fromkeys(text for refused, text in found if refused or mode == "works")
    print("\n".join(lines))
    return int(bool(lines) == (mode == "works"))


if __name__ == "__main__":
    sys.exit(main(sys.argv[1]))
