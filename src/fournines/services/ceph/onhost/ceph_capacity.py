"""Predicts whether the pools still fit once some OSDs have left."""

from collections import defaultdict
from collections.abc import Mapping, Sequence
from typing import Any, NamedTuple

from fournines.services.ceph.onhost.ceph_client import Cluster

NEARFULL = 0.85
"""Ceph's default nearfull ratio. Backfill stops at 0.90, and writes at 0.95."""


class Device(NamedTuple):
    device_class: str
    size: int
    overhead: int
    """The used bytes that belong to no pool, such as a block.db."""


class Pool(NamedTuple):
    name: str
    replicas: int
    replica_bytes: float
    domain_type: str
    device_class: str
    domains: "Mapping[int, str]"
    """The OSDs that its CRUSH rule selects -> their failure domains."""


def shares(sizes: "Mapping[str, int]", replicas: int) -> "dict[str, float]":
    """The part of a replica that each failure domain gets: by its size, but never more than one."""
    found: dict[str, float] = {}
    left, total = float(replicas), sum(sizes.values())
    for name in sorted(sizes, key=lambda name: -sizes[name]):
        found[name] = min(1.0, left * sizes[name] / total)
        left, total = left - found[name], total - sizes[name]
    return found


def shortage(pools: "Sequence[Pool]", usable: "Mapping[int, Device]", leaving: "set[int]") -> str:
    """Why the data of the leaving OSDs has no place on the other usable ones; empty if it has.

    Invariants, for every pool on a leaving OSD, if the result is empty: it keeps a failure domain for each replica, and
    no device class in one of those is filled beyond `NEARFULL` by all pools together. Other pools refuse nothing.
    """
    load: defaultdict[int, float] = defaultdict(float)
    receivers: defaultdict[str, set[int]] = defaultdict(set)
    for pool in pools:
        staying = {osd: domain for osd, domain in pool.domains.items() if osd in usable and osd not in leaving}
        sizes: defaultdict[str, int] = defaultdict(int)
        for osd, domain in staying.items():
            sizes[domain] += usable[osd].size
        going, kind = sorted(leaving & pool.domains.keys()), pool.domain_type
        if going and len(sizes) < pool.replicas:
            which = f"the class {pool.device_class}" if pool.device_class else f"the pool {pool.name}"
            return (
                f"without {', '.join(f'osd.{osd}' for osd in going)} only {len(sizes)} {kind}s are left for "
                f"{pool.replicas} replicas of {which}, counting OSDs that are up and in. Add {kind}s first"
            )
        share = shares(sizes, pool.replicas)
        for osd, domain in staying.items():
            load[osd] += pool.replica_bytes * share[domain] * usable[osd].size / sizes[domain]
            if going:
                receivers[f"the {usable[osd].device_class or 'remaining'} OSDs of {kind} {domain}"].add(osd)
    for name, osds in sorted(receivers.items()):
        used, size = sum(load[osd] + usable[osd].overhead for osd in osds), sum(usable[osd].size for osd in osds)
        if used > NEARFULL * size:
            return f"{name} ({size >> 30} GiB) would be {used / size:.0%} full, above {NEARFULL:.0%}. Add disks first"
    return ""


def failure_domains(tree: "Sequence[dict[str, Any]]", domain: str, root: str = "") -> "dict[int, str]":
    """OSD id -> its failure domain, below that bucket of `osd tree`, or else below every root."""
    nodes = {node["id"]: node for node in tree}
    found: dict[int, str] = {}

    def walk(node: "dict[str, Any]", inside: str) -> None:
        inside = node["name"] if node["type"] == domain else inside
        if node["type"] == "osd":
            found[node["id"]] = inside
        for child in node.get("children", []):
            walk(nodes[child], inside)

    for node in tree:
        if node["name"] == root if root else node["type"] == "root":
            walk(node, "")
    return found


def read_pools(cluster: Cluster) -> "list[Pool]":
    """Sizes come from the pools' statistics, because an OSD that is down or out reports no usage."""
    tree = cluster.must("osd tree")["nodes"]
    classes = {node["id"]: node.get("device_class") for node in tree}
    rules = {rule["rule_id"]: rule["steps"] for rule in cluster.must("osd crush rule dump")}
    usage = {pool["name"]: pool["stats"] for pool in cluster.must("df")["pools"]}
    found: list[Pool] = []
    for pool in cluster.must("osd pool ls", detail="detail"):
        name, steps, device_class = pool["pool_name"], rules[pool["crush_rule"]], ""
        if name not in usage:
            raise SystemExit(f"Ceph reports no usage for the pool {name} yet; see ceph df")
        kind = [step["type"] for step in steps if "type" in step][-1]
        domains: dict[int, str] = {}
        for step in (each for each in steps if each["op"] == "take"):
            root, _, device_class = step["item_name"].partition("~")
            below = failure_domains(tree, kind, root).items()
            domains |= {osd: domain for osd, domain in below if device_class in ("", classes[osd])}
        # `bytes_used` lacks missing replicas, and `stored` the allocation overhead. Type 1 is replicated.
        size = max(usage[name]["bytes_used"] / pool["size"], usage[name]["stored"] * (pool["type"] == 1))
        found.append(Pool(name, pool["size"], size, kind, device_class, domains))
    return found


def read_usable(cluster: Cluster) -> "dict[int, Device]":
    """The OSDs that are up and in, and have reported their size."""
    return {
        node["id"]: Device(
            node.get("device_class", ""),
            node["kb"] << 10,
            max(0, node["kb_used"] - node["kb_used_data"] - node["kb_used_omap"]) << 10,
        )
        for node in cluster.must("osd df", mgr=True)["nodes"]
        if node["status"] == "up" and node["reweight"] and node["crush_weight"] and node["kb"]
    }
