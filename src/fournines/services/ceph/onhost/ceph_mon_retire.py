"""Mons that left the spec are taken out of the cluster's map, or its majority would count them for ever. One that is
back in the spec may join again.

ceph_mon_retire.py forgotten|forget WANTED[,WANTED...]
                   welcome|renew NAME                    on that mon's host

All on hosts with the administrator's key. Where no majority answers nothing is to be done yet: mons come first.
"""

import os
import subprocess
import sys

from fournines.services.ceph.onhost.ceph_ask import Cluster, ask

HOME = "/var/lib/ceph/mon"
SOCKETS = "/run/ceph"


def known(cluster: Cluster) -> "set[str]":
    """The mons of the map."""
    return {mon["name"] for mon in cluster.must("mon dump")["mons"]}


def leaving(cluster: Cluster, wanted: "set[str]") -> "list[str]":
    """Those that are not wanted and can be spared now, the dead first: without each the rest still has a majority."""
    working = set(cluster.must("quorum_status")["quorum_names"])
    found = sorted(known(cluster) - wanted, key=lambda name: (name in working, name))
    return [name for name in found if cluster.ask("mon ok-to-rm", id=name)[0] == 0]


def welcome(name: str) -> bool:
    """Whether its store is no hindrance: one that the others have forgotten ends itself for as long as it has that."""
    try:
        if ask(f"{SOCKETS}/ceph-mon.{name}.asok", "mon_status")["state"] != "probing":
            return True
    except (OSError, ValueError, KeyError):
        pass
    if not os.path.exists(f"{HOME}/ceph-{name}/done"):
        return True
    with Cluster(timeout=4) as cluster:
        return name in known(cluster)


def renew(name: str) -> None:
    """At its start it makes itself a store where there is no complete one."""
    unit = f"ceph-mon@{name}.service"
    subprocess.run(["systemctl", "stop", unit], check=True)
    os.unlink(f"{HOME}/ceph-{name}/done")
    subprocess.run(["systemctl", "start", unit], check=True)


def main(what: str, names: str) -> int:
    if what == "renew":
        renew(names)
        return 0
    try:
        if what == "welcome":
            return 0 if welcome(names) else 1
        wanted = set(names.split(","))
        with Cluster(timeout=4) as cluster:
            while left := leaving(cluster, wanted):
                print("in the map and not in the spec:", *left, flush=True)
                if what == "forgotten":
                    return 1
                cluster.must("mon rm", name=left[0])
    except (Exception, SystemExit) as error:  # rados has its own
        print(f"nobody tells: {error}")
    return 0


if __name__ == "__main__":
    sys.exit(main(*sys.argv[1:]))
