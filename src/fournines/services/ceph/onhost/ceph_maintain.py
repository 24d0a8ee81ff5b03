"""Ceph's part in the maintenance of a host with OSDs or a monitor. Runs on another host, which has the admin key.

ceph_maintain.py spare HOST    lists the reasons why its OSDs and monitor are not ok-to-stop
                 spared HOST   the same for its OSDs only; exits 1 if there is a reason
                 out HOST      sets noout on the host, if it has OSDs
                 back HOST     unsets noout
                 whole HOST    lists the PG states other than active+clean

Prints a JSON list, which is empty if there is nothing to report.
"""

import json
import sys
from typing import Any

from fournines.services.ceph.onhost.ceph_client import Cluster


def osds(nodes: "list[dict[str, Any]]", host: str) -> "list[int]":
    """Ids of the host's OSDs, from the nodes of `osd tree`."""
    return sorted(
        child for node in nodes if node["type"] == "host" and node["name"] == host for child in node["children"]
    )


def osd_stop_blockers(cluster: Cluster, host: str) -> "list[str]":
    """Ceph's reasons why the host's OSDs must not stop."""
    own = osds(cluster.must("osd tree")["nodes"], host)
    if not own:
        return []
    code, _, message = cluster.ask("osd ok-to-stop", mgr=True, ids=[str(osd) for osd in own])
    return [message or f"osd ok-to-stop: {code}"] if code else []


def stop_blockers(cluster: Cluster, host: str) -> "list[str]":
    """Ceph's reasons why the host's OSDs and monitor must not stop."""
    reasons = osd_stop_blockers(cluster, host)
    if host in [mon["name"] for mon in cluster.must("mon dump")["mons"]]:
        code, _, message = cluster.ask("mon ok-to-stop", ids=[host])
        if code:
            reasons.append(message or f"mon ok-to-stop: {code}")
    return reasons


def unclean_pgs(cluster: Cluster, host: str) -> "list[str]":
    """Counts of the PGs that are not active+clean, by state. Empty while an OSD of another host is down, because the
    PGs may then never become clean."""
    nodes = cluster.must("osd tree")["nodes"]
    own = osds(nodes, host)
    if any(node["type"] == "osd" and node["status"] == "down" and node["id"] not in own for node in nodes):
        return []
    states = cluster.must("status")["pgmap"].get("pgs_by_state", [])
    # Scrubbing counts as clean.
    return [
        f"{each['count']} {each['state_name']}"
        for each in states
        if each["state_name"].split("+")[:2] != ["active", "clean"]
    ]


def main(mode: str, host: str) -> int:
    found: list[str] = []
    with Cluster() as cluster:
        if mode == "spare":
            found = stop_blockers(cluster, host)
        elif mode == "spared":
            found = osd_stop_blockers(cluster, host)
        elif mode == "whole":
            found = unclean_pgs(cluster, host)
        elif any(node["type"] == "host" and node["name"] == host for node in cluster.must("osd tree")["nodes"]):
            cluster.must("osd set-group" if mode == "out" else "osd unset-group", flags="noout", who=[host])
    print(json.dumps(found))
    return 1 if mode == "spared" and found else 0


if __name__ == "__main__":
    sys.exit(main(*sys.argv[1:]))
