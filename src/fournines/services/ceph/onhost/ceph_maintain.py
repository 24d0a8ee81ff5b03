"""A storage host out of service: whether Ceph can spare its daemons, the flag that keeps its OSDs in the cluster while
they are down, and whether all copies are whole again.

ceph_maintain.py spare|out|back|whole HOST, on another host that has the administrator's key. Prints, as JSON: the
reasons why it cannot be spared, or what is not whole; empty lists else.

ceph_maintain.py spared HOST asks for its OSDs alone, and exits 1 where there is a reason.
"""

import json
import sys
from typing import Any

from fournines.services.ceph.onhost.ceph_ask import Cluster


def osds(nodes: "list[dict[str, Any]]", host: str) -> "list[int]":
    """Of that host, in the tree of the cluster."""
    return sorted(
        child for node in nodes if node["type"] == "host" and node["name"] == host for child in node["children"]
    )


def spare_osds(cluster: Cluster, host: str) -> "list[str]":
    """In Ceph's words, why its OSDs may not stop."""
    own = osds(cluster.must("osd tree")["nodes"], host)
    if not own:
        return []
    code, _, said = cluster.ask("osd ok-to-stop", mgr=True, ids=[str(osd) for osd in own])
    return [said or f"osd ok-to-stop: {code}"] if code else []


def spare(cluster: Cluster, host: str) -> "list[str]":
    """The same of all its daemons."""
    reasons = spare_osds(cluster, host)
    if host in [mon["name"] for mon in cluster.must("mon dump")["mons"]]:
        code, _, said = cluster.ask("mon ok-to-stop", ids=[host])
        if code:
            reasons.append(said or f"mon ok-to-stop: {code}")
    return reasons


def whole(cluster: Cluster, host: str) -> "list[str]":
    """Placement groups that are not, counted by state. None while another host's OSD is down: with that host's they may
    never be whole."""
    nodes = cluster.must("osd tree")["nodes"]
    own = osds(nodes, host)
    if any(node["type"] == "osd" and node["status"] == "down" and node["id"] not in own for node in nodes):
        return []
    states = cluster.must("status")["pgmap"].get("pgs_by_state", [])
    # A scrub is no fault.
    return [
        f"{each['count']} {each['state_name']}"
        for each in states
        if each["state_name"].split("+")[:2] != ["active", "clean"]
    ]


def main(what: str, host: str) -> int:
    found: list[str] = []
    with Cluster() as cluster:
        if what == "spare":
            found = spare(cluster, host)
        elif what == "spared":
            found = spare_osds(cluster, host)
        elif what == "whole":
            found = whole(cluster, host)
        else:
            cluster.must("osd set-group" if what == "out" else "osd unset-group", flags="noout", who=[host])
    print(json.dumps(found))
    return 1 if what == "spared" and found else 0


if __name__ == "__main__":
    sys.exit(main(*sys.argv[1:]))
