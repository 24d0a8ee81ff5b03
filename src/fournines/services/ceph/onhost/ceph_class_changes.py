"""Prints the changes of device classes that a running cluster cannot take, and exits 0 if there is one.

Standard input is a JSON object:

pools     pool -> its wanted class; null: all OSDs
own_rule  the pools that keep a rule which the operator gave them
osds      [{id, class, bytes, domain}] as in the cloud file; class and bytes may be null
"""

import json
import sys
from collections import Counter
from collections.abc import Iterator
from typing import Any

from fournines.services.ceph.onhost.ceph_capacity import NEARFULL, shares
from fournines.services.ceph.onhost.ceph_client import Cluster
from fournines.services.ceph.onhost.ceph_rules import class_of, class_pool, is_ours, osd_classes, pool_rules

MAX_PGS_PER_OSD = 250
"""Ceph's default `mon_max_pg_per_osd`, which it does not enforce when a pool gets another rule."""


def blockers(cluster: Cluster, wanted: "dict[str, Any]") -> Iterator[str]:
    rules = pool_rules(cluster)
    now = {pool: class_of(rule) for pool, rule in rules.items()}
    for pool, name in now.items():
        if name and pool == class_pool(name) and pool not in wanted["pools"]:
            yield (
                f"the class {name} still has its pool. Delete or retype its volumes, then: ceph config set mon "
                f"mon_allow_pool_delete true; ceph osd pool rm {pool} {pool} --yes-i-really-really-mean-it"
            )
    have = osd_classes(cluster)
    for osd in wanted["osds"]:
        if (name := have.get(osd["id"])) and osd["class"] not in (None, name) and name in now.values():
            yield (
                f"osd.{osd['id']} holds data of the class {name} and cannot become {osd['class']}. Remove its disk "
                "from the cloud file, apply, and add it under a new name"
            )
    managed = [pool for pool in wanted["pools"] if pool in now]
    then = {pool: wanted["pools"][pool] for pool in managed if pool not in wanted["own_rule"] or is_ours(rules[pool])}
    for name in sorted({name for pool, name in then.items() if name and name != now[pool]}):
        osds = [osd for osd in wanted["osds"] if osd["class"] == name]
        yield from overload(cluster, name, {pool for pool in then if then[pool] == name}, osds)


def overload(cluster: Cluster, name: str, pools: "set[str]", osds: "list[dict[str, Any]]") -> Iterator[str]:
    """Why the class's OSDs could not hold these pools."""
    details = [pool for pool in cluster.must("osd pool ls", detail="detail") if pool["pool_name"] in pools]
    pgs = sum(pool["pg_num"] * pool["size"] for pool in details) // len(osds)
    if pgs > MAX_PGS_PER_OSD:
        yield (
            f"the class {name} would have {pgs} PGs per OSD, above {MAX_PGS_PER_OSD}. Add disks, choose another class "
            "in services.ceph.pool_classes, or lower the pools' pg_num_min, pg_num and pg_num_max"
        )
    measured = {node["id"]: node["kb"] << 10 for node in cluster.must("osd df", mgr=True)["nodes"]}
    sizes = [measured.get(osd["id"]) or osd["bytes"] or 0 for osd in osds]
    data = sum(pool["stats"]["bytes_used"] for pool in cluster.must("df")["pools"] if pool["name"] in pools)
    if not all(sizes):
        yield f"the size of new disks of the class {name} is unknown. State their `gigabytes`"
    elif data > NEARFULL * sum(sizes):
        yield (
            f"the class {name} has {sum(sizes) >> 30} GiB, too little for {data >> 30} GiB of replicas. Add disks, or "
            "choose another class in services.ceph.pool_classes"
        )
    else:
        room, replicas = Counter[str](), max(pool["size"] for pool in details)
        for osd, size in zip(osds, sizes, strict=True):
            room[osd["domain"]] += size
        for domain, share in shares(room, replicas).items():
            if (part := int(data / replicas * share)) > NEARFULL * room[domain]:
                yield f"the class {name} has {room[domain] >> 30} GiB in {domain} for {part >> 30} GiB. Add disks there"


def main() -> int:
    wanted = json.load(sys.stdin)
    with Cluster() as cluster:
        found = list(blockers(cluster, wanted))
    print("\n".join(found))
    return 0 if found else 1


if __name__ == "__main__":
    sys.exit(main())
