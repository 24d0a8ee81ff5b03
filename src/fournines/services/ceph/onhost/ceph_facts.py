"""Prints the status of the local monitor and the cluster as JSON; keys in `fournines.services.ceph.mon.Ceph`.

ceph_facts.py SOCKET
"""

import json
import sys
from collections import defaultdict
from typing import Any

from fournines.services.ceph.onhost.ceph_client import Cluster, admin_socket
from fournines.services.ceph.onhost.ceph_rules import classes_in_use, is_ours

NEARFULL = 0.85


def main() -> None:
    facts: dict[str, Any] = {"state": None, "leader": None, "quorum": [], "health": None, "warnings": [], "pgs": {}}
    facts.update(bytes=None, used=None, fits=None, clients={}, noout=None, error=None)
    try:
        status = admin_socket(sys.argv[1], "mon_status")
        facts["state"] = status["state"]
        names = {mon["rank"]: mon["name"] for mon in status["monmap"]["mons"]}
        facts["quorum"] = [names[rank] for rank in status["quorum"]]
        if facts["quorum"]:
            cluster_facts(facts)
            for session in admin_socket(sys.argv[1], "sessions"):
                facts["clients"][session["name"]] = session["entity_name"]
    except (Exception, SystemExit) as error:  # still report the facts gathered so far
        facts["error"] = f"{type(error).__name__}: {error}"[:300]
    print(json.dumps(facts))


def cluster_facts(facts: dict[str, Any]) -> None:
    with Cluster() as cluster:
        status = cluster.must("status")
        facts["leader"] = cluster.must("quorum_status")["quorum_leader_name"]
        facts["health"] = status["health"]["status"]
        checks = status["health"].get("checks", {})
        facts["warnings"] = [f"{code}: {check['summary']['message']}" for code, check in sorted(checks.items())]
        facts["pgs"] = {each["state_name"]: each["count"] for each in status["pgmap"].get("pgs_by_state", [])}
        facts["bytes"], facts["used"] = status["pgmap"].get("bytes_total"), status["pgmap"].get("bytes_used")
        flags = cluster.must("osd dump").get("crush_node_flags", {})
        facts["noout"] = sorted(name for name, own in flags.items() if "noout" in own)
        facts["fits"] = fits_by_class(cluster, facts["used"] or 0)


def fits_by_class(cluster: Cluster, used: int) -> bool | None:
    """The worst answer of any device class: a pool cannot use the room of another."""
    if not (classes := classes_in_use(cluster)):
        return fits(cluster, used, None)
    stats = cluster.must("df")["stats_by_class"]
    found = {fits(cluster, stats.get(name, {}).get("total_used_raw_bytes", 0), name) for name in classes}
    return next(answer for answer in (False, None, True) if answer in found)


def fits(cluster: Cluster, used: int, device_class: str | None) -> bool | None:
    """`replicas_fit` for this cluster or one of its classes, sized by CRUSH weights, which are in TiB."""
    rules = [rule for rule in cluster.must("osd crush rule ls") if is_ours(rule)]
    domain = "rack" if any(rule.split("_")[1] == "rack" for rule in rules) else "host"
    nodes = {node["id"]: node for node in cluster.must("osd tree")["nodes"]}
    weights: dict[str, float] = defaultdict(float)

    def walk(node: dict[str, Any], inside: str) -> None:
        inside = node["name"] if node["type"] == domain else inside
        if node["type"] == "osd" and device_class in (None, node.get("device_class")):
            weights[inside] += float(node["crush_weight"]) * 2**40
        for child in node.get("children", []):
            walk(nodes[child], inside)

    for node in nodes.values():
        if node["type"] == "root":
            walk(node, "")
    copies = max((int(pool["size"]) for pool in cluster.must("osd pool ls", detail="detail")), default=0)
    return replicas_fit(list(weights.values()), copies, used)


def replicas_fit(sizes: list[float], copies: int, used: float) -> bool | None:
    """Whether the data, `used` raw bytes, fits after losing the largest failure domain. Each domain holds at most one
    replica. None: there is no spare domain to recover into."""
    if len(sizes) <= copies:
        return None
    # Not divided by `copies`, to avoid rounding errors.
    return sum(min(NEARFULL * size * copies, used) for size in sorted(sizes)[:-1]) >= used * copies


if __name__ == "__main__":
    main()
