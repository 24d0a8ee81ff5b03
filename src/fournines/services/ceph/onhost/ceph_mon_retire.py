"""Removes monitors that left the cloud file from the monmap, where they would count towards quorum forever, and lets a
removed monitor rejoin.

ceph_mon_retire.py forgotten|forget WANTED[,WANTED...]   check, or remove all other monitors
                   welcome|renew NAME                    check, or recreate its store; on that monitor's host

Needs the admin key. Without quorum there is nothing to do yet: the monitors must come up first.
"""

import os
import subprocess
import sys

from fournines.services.ceph.onhost.ceph_client import Cluster, admin_socket

HOME = "/var/lib/ceph/mon"
SOCKETS = "/run/ceph"
_CONNECT_S = 8


def monmap_names(cluster: Cluster) -> "set[str]":
    return {mon["name"] for mon in cluster.must("mon dump")["mons"]}


def removable(cluster: Cluster, wanted: "set[str]") -> "list[str]":
    """Unwanted monitors that can be removed without losing quorum, those out of quorum first."""
    in_quorum = set(cluster.must("quorum_status")["quorum_names"])
    found = sorted(monmap_names(cluster) - wanted, key=lambda name: (name in in_quorum, name))
    return [name for name in found if cluster.ask("mon ok-to-rm", id=name)[0] == 0]


def can_join(name: str) -> bool:
    """Whether the monitor's store is usable. A monitor removed from the monmap exits as long as it has its old one."""
    try:
        if admin_socket(f"{SOCKETS}/ceph-mon.{name}.asok", "mon_status")["state"] != "probing":
            return True
    except (OSError, ValueError, KeyError):
        pass
    if not os.path.exists(f"{HOME}/ceph-{name}/done"):
        return True
    with Cluster(_CONNECT_S) as cluster:
        return name in monmap_names(cluster)


def recreate_store(name: str) -> None:
    """Mark the store incomplete and restart the monitor, which then creates a new one."""
    unit = f"ceph-mon@{name}.service"
    subprocess.run(["systemctl", "stop", unit], check=True)
    os.unlink(f"{HOME}/ceph-{name}/done")
    subprocess.run(["systemctl", "start", unit], check=True)


def main(mode: str, names: str) -> int:
    # `renew` also follows a check that merely timed out, so it needs a quorum's word itself.
    if mode in ("welcome", "renew"):
        try:
            usable = can_join(names)
        except (Exception, SystemExit) as error:
            print(f"cannot query the mons: {error}")
            return 0
        if not usable and mode == "renew":
            recreate_store(names)
        return 0 if usable or mode == "renew" else 1
    try:
        wanted = set(names.split(","))
        with Cluster(_CONNECT_S) as cluster:
            while left := removable(cluster, wanted):
                print("in the monmap but not in the cloud file:", *left, flush=True)
                if mode == "forgotten":
                    return 1
                cluster.must("mon rm", name=left[0])
    except (Exception, SystemExit) as error:  # rados has its own exception types
        print(f"cannot query the mons: {error}")
    return 0


if __name__ == "__main__":
    sys.exit(main(*sys.argv[1:]))
