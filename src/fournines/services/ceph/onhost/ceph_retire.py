"""Drains and purges the OSDs that were removed from the cloud file. Needs the admin key.

ceph_retire.py drained|drain WANTED[,WANTED...] DOMAIN SIZE      check, or mark all other OSDs out and wait
               misfit|out WANTED[,WANTED...] DOMAIN SIZE         print why they must stay; or mark them out, and print
                                                                 why they are still needed
               forgotten|forget WANTED[,WANTED...] DOMAIN SIZE   check, or purge them and remove empty CRUSH hosts
               stranded WANTED[,WANTED...] HOST[,HOST...]        exits 0 if other hosts run undrained OSDs
"""

import sys
import time
from typing import Any

from fournines.services.ceph.onhost.ceph_client import Cluster
from fournines.services.ceph.onhost.ceph_rules import classes_in_use

NEARFULL = 0.85
"""Ceph's default nearfull ratio."""


def failure_domains(cluster: Cluster, domain: str) -> dict[int, str]:
    """OSD id -> its failure domain."""
    nodes = {node["id"]: node for node in cluster.must("osd tree")["nodes"]}
    found: dict[int, str] = {}

    def walk(node: dict[str, Any], inside: str) -> None:
        inside = node["name"] if node["type"] == domain else inside
        if node["type"] == "osd":
            found[node["id"]] = inside
        for child in node.get("children", []):
            walk(nodes[child], inside)

    for node in nodes.values():
        if node["type"] == "root":
            walk(node, "")
    return found


def empty_hosts(cluster: Cluster) -> list[str]:
    nodes = cluster.must("osd tree")["nodes"]
    return [node["name"] for node in nodes if node["type"] == "host" and not node.get("children")]


def misfit(cluster: Cluster, leaving: set[int], domain: str, size: int) -> str:
    """The reason, if the remaining OSDs have too few failure domains or too little space."""
    where = failure_domains(cluster, domain)
    left = {inside for osd, inside in where.items() if osd not in leaving}
    if len(left) < size:
        going = ", ".join(f"osd.{osd}" for osd in sorted(leaving))
        return f"without {going} only {len(left)} {domain}s are left for {size} replicas. Add {domain}s first"
    nodes = cluster.must("osd df", mgr=True)["nodes"]
    for name in (None, *sorted(classes_in_use(cluster))):
        use = [node for node in nodes if name in (None, node.get("device_class"))]
        room = sum(node["kb"] for node in use if node["id"] not in leaving)
        data = sum(node["kb_used"] for node in use)
        if room and data > NEARFULL * room and any(node["id"] in leaving for node in use):
            what = f"data in the class {name}" if name else "data"
            return f"{data >> 20} GiB of {what}, but only {room >> 20} GiB would remain. Add disks first"
    return ""


def drain_blocker(cluster: Cluster, leaving: set[int]) -> str:
    """Why these OSDs are still needed; empty if they are drained.

    `osd safe-to-destroy` is not enough. For OSDs that are out, it treats a remapped PG as gone while backfill still
    reads from them: it can pass after two seconds, and objects are then lost. So every PG must also be active+clean
    and mapped to other OSDs.
    """
    if not leaving <= {osd["osd"] for osd in cluster.must("osd dump")["osds"] if not osd["in"]}:
        return "some OSDs are not marked out"
    dump = cluster.must("pg dump", mgr=True, dumpcontents=["pgs"])
    groups = dump["pg_stats"]
    mapped = [group for group in groups if leaving & {*group["up"], *group["acting"]}]
    unclean = [group for group in groups if group["state"].split("+")[:2] != ["active", "clean"]]
    for what, which in (("are still mapped to these OSDs", mapped), ("are not active+clean", unclean)):
        if which:
            return f"{len(which)} of {len(groups)} placement groups {what}"
    code, _, message = cluster.ask("osd safe-to-destroy", mgr=True, ids=[str(osd) for osd in sorted(leaving)])
    return (message or "not safe to destroy") if code else ""


def stranded(cluster: Cluster, leaving: set[int], hosts: set[str]) -> int:
    """Report removed hosts that still hold data: once the firewall blocks them, they cannot be drained."""
    up = {osd["osd"] for osd in cluster.must("osd dump")["osds"] if osd["up"]}
    left = {
        osd: host for osd, host in failure_domains(cluster, "host").items() if osd in leaving & up and host not in hosts
    }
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
    what, numbers, domain, *size = sys.argv[1:]
    wanted = {int(number) for number in numbers.split(",") if number}
    with Cluster() as cluster:
        states = {osd["osd"]: osd for osd in cluster.must("osd dump")["osds"]}
        leaving = set(states) - wanted
        if what == "stranded":
            return stranded(cluster, leaving, set(domain.split(",")))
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
        why = misfit(cluster, leaving, domain, int(size[0]))
        if what == "misfit":
            print(why)
            return 0
        if why:
            sys.exit(f"refused: {why}, or put the disks back into the cloud file")
        cluster.must("osd out", ids=[str(osd) for osd in sorted(leaving)])
        while left := drain_blocker(cluster, leaving):
            print(left, flush=True)
            if what == "out":
                break
            time.sleep(2)
        return 0


if __name__ == "__main__":
    sys.exit(main())
