"""Drains and purges the OSDs that were removed from the cloud file. Needs the admin key.

ceph_retire.py drained|drain WANTED[,WANTED...]            check; or mark all other OSDs out, and wait up to DRAIN_S
               forgotten|forget WANTED[,WANTED...]         check, or purge them and remove empty CRUSH hosts
               stranded WANTED[,WANTED...] HOST[,HOST...]  exits 0 if other hosts run undrained OSDs
               status|out LEAVING[,LEAVING...]             print `status` as JSON; `out` first calls `start`
"""

import json
import sys
import time

from fournines.services.ceph.onhost.ceph_capacity import failure_domains, read_pools, read_usable, shortage
from fournines.services.ceph.onhost.ceph_client import Cluster

DRAIN_S = 7 * 86400
"""Backfill yields to client I/O, so a large disk takes days."""
NOT_OUT = "some OSDs are not marked out"
TOO_FULL = "placement groups are backfill_toofull, and writes stop if their OSDs fill further. Add disks first"


def empty_hosts(cluster: Cluster) -> list[str]:
    nodes = cluster.must("osd tree")["nodes"]
    return [node["name"] for node in nodes if node["type"] == "host" and not node.get("children")]


def status(cluster: Cluster, leaving: set[int]) -> dict[str, str]:
    """{left: why the OSDs are still needed, refused: why they cannot be drained}. Changes nothing."""
    left = drain_blocker(cluster, leaving) if leaving else ""
    if left == NOT_OUT:
        return {"left": left, "refused": shortage(read_pools(cluster), read_usable(cluster), leaving)}
    return {"left": left, "refused": left if left == TOO_FULL else ""}


def start(cluster: Cluster, leaving: set[int]) -> dict[str, str]:
    """Marks the OSDs out unless that is refused, and returns the `status`.

    After `backfill_toofull` the running ones are marked in again, which frees the OSDs that were filling up.
    """
    found = status(cluster, leaving)
    if found == {"left": NOT_OUT, "refused": ""}:
        cluster.must("osd out", ids=[str(osd) for osd in sorted(leaving)])
        return {"left": "the OSDs were marked out", "refused": ""}
    if found["left"] == TOO_FULL:
        if up := [
            str(each["osd"]) for each in cluster.must("osd dump")["osds"] if each["osd"] in leaving and each["up"]
        ]:
            cluster.must("osd in", ids=up)
            found["refused"] = f"the OSDs are marked in again, because {TOO_FULL}"
    elif found["left"] and not found["refused"]:
        # Ceph itself marks dead OSDs out.
        found["refused"] = shortage(read_pools(cluster), read_usable(cluster), leaving)
    return found


def drain(cluster: Cluster, leaving: set[int]) -> None:
    end, found = time.monotonic() + DRAIN_S, start(cluster, leaving)
    while found["left"] and not found["refused"] and time.monotonic() < end:
        print(found["left"], flush=True)
        time.sleep(2)
        if (found := status(cluster, leaving))["refused"]:
            found = start(cluster, leaving)
    if found["refused"]:
        sys.exit(f"refused: {found['refused']}, or put the disks back into the cloud file")


def drain_blocker(cluster: Cluster, leaving: set[int]) -> str:
    """Why these OSDs are still needed; empty if they are drained.

    `osd safe-to-destroy` is not enough. For OSDs that are out, it treats a remapped PG as gone while backfill still
    reads from them: it can pass after two seconds, and objects are then lost. So every PG must also be active+clean
    and mapped to other OSDs.
    """
    osds = cluster.must("osd dump")["osds"]
    if not leaving <= {osd["osd"] for osd in osds if not osd["in"]}:
        return NOT_OUT
    dump = cluster.must("pg dump", mgr=True, dumpcontents=["pgs"])
    groups = dump["pg_stats"]
    mapped = [group for group in groups if leaving & {*group["up"], *group["acting"]}]
    # Those of a dead OSD are no longer mapped to it.
    moving = mapped if all(osd["up"] for osd in osds if osd["osd"] in leaving) else groups
    if any("backfill_toofull" in group["state"] for group in moving):
        return TOO_FULL
    unclean = [group for group in groups if group["state"].split("+")[:2] != ["active", "clean"]]
    for what, which in (("are still mapped to these OSDs", mapped), ("are not active+clean", unclean)):
        if which:
            return f"{len(which)} of {len(groups)} placement groups {what}"
    code, _, message = cluster.ask("osd safe-to-destroy", mgr=True, ids=[str(osd) for osd in sorted(leaving)])
    return (message or "not safe to destroy") if code else ""


def stranded(cluster: Cluster, leaving: set[int], hosts: set[str]) -> int:
    """Report removed hosts that still hold data: once the firewall blocks them, they cannot be drained."""
    up = {osd["osd"] for osd in cluster.must("osd dump")["osds"] if osd["up"]}
    where = failure_domains(cluster.must("osd tree")["nodes"], "host")
    left = {osd: host for osd, host in where.items() if osd in leaving & up and host not in hosts}
    if not left or not (why := drain_blocker(cluster, set(left))):
        return 1
    for host in sorted(set(left.values())):
        print(f"{host} is not a storage host in the cloud file, but its OSDs are not drained: {why}")
    return 0


def forget(cluster: Cluster, leaving: set[int]) -> None:
    if leaving:
        # The OSDs of a removed host may still be running.
        cluster.must("osd stop", ids=[str(osd) for osd in sorted(leaving)])
    for osd in sorted(leaving):
        cluster.must("osd purge-actual", id=osd, yes_i_really_mean_it=True)
    # This also drops a host's `noout`, which would be a health warning.
    for host in empty_hosts(cluster):
        cluster.must("osd crush rm", name=host)


def main() -> int:
    what, numbers, *hosts = sys.argv[1:]
    named = {int(number) for number in numbers.split(",") if number}
    with Cluster() as cluster:
        states = {osd["osd"]: osd for osd in cluster.must("osd dump")["osds"]}
        if what in ("status", "out"):
            print(json.dumps((start if what == "out" else status)(cluster, named & set(states))))
            return 0
        leaving = set(states) - named
        if what == "stranded":
            return stranded(cluster, leaving, set(hosts[0].split(",")))
        if what == "forgotten":
            print("not yet purged:", *(left := [*(f"osd.{osd}" for osd in sorted(leaving)), *empty_hosts(cluster)]))
            return 1 if left else 0
        if what == "forget":
            forget(cluster, leaving)
        if what == "forget" or not leaving:
            return 0
        if what == "drained":
            print(left := drain_blocker(cluster, leaving))
            return 1 if left else 0
        drain(cluster, leaving)
        return 0


if __name__ == "__main__":
    sys.exit(main())
