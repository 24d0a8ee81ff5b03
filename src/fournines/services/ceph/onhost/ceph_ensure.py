"""Converges Ceph's users, OSDs, racks, CRUSH rule and pools to a desired state, over one connection.

ceph_ensure.py apply   applies the desired state, a JSON object on standard input
               check   reads an array of such objects, and prints [converged, differences] for each

users       entity -> {key, caps: daemon type -> capability}
retired     entities to remove
osds        [{id, uuid, key, class: optional}]
racks       host -> its rack
min_client  the oldest release that clients may have; it is only ever raised
rule        [name, failure domain]
pools       name -> {application, size, min_size, keeps_own_rule, create: further arguments of `osd pool create`,
            rule: optional, that of a device class}

The placement groups of a pool that exists are left alone; only its `pg_num_max`, if it has one, is raised.
"""

import errno
import itertools
import json
import sys
from collections.abc import Iterable, Iterator
from concurrent.futures import ThreadPoolExecutor
from typing import Any

from fournines.services.ceph.onhost.ceph_client import Cluster, error_text
from fournines.services.ceph.onhost.ceph_rules import class_of, is_ours, osd_classes

Command = dict[str, Any]
Changes = Iterator[tuple[str, str, Command, bytes]]
"""(object name, description, command, the command's input) for each change."""


def users(cluster: Cluster, wanted: dict[str, Any], retired: Iterable[str]) -> Changes:
    have = {each["entity"]: each for each in cluster.must("auth ls")["auth_dump"]}
    for entity in have.keys() & retired:
        yield entity, "removed", {"prefix": "auth rm", "entity": entity}, b""
    for entity, user in wanted.items():
        now = have.get(entity)
        if now is None or now["key"] != user["key"] or now["caps"] != user["caps"]:
            caps = "".join(f'\tcaps {kind} = "{cap}"\n' for kind, cap in user["caps"].items())
            inbuf = f"[{entity}]\n\tkey = {user['key']}\n{caps}".encode()
            yield entity, "user", {"prefix": "auth import"}, inbuf


def osds(cluster: Cluster, wanted: list[Any]) -> Changes:
    have = {each["osd"]: each["uuid"] for each in cluster.must("osd dump")["osds"]}
    for osd in wanted:
        if osd["id"] not in have:
            command = {"prefix": "osd new", "uuid": osd["uuid"], "id": osd["id"]}
            more = {"cephx_secret": osd["key"], **({"crush_device_class": osd["class"]} if "class" in osd else {})}
            yield f"osd.{osd['id']}", "OSD", command, json.dumps(more).encode()
        elif have[osd["id"]] != osd["uuid"]:
            raise SystemExit(f"osd.{osd['id']} belongs to another disk: UUID {have[osd['id']]}, not {osd['uuid']}")


def classes(cluster: Cluster, wanted: list[Any]) -> Changes:
    """Replace the class that Ceph detected. Preflight has refused that for an OSD whose class a pool selects."""
    have = osd_classes(cluster)
    for osd in wanted:
        if have.get(osd["id"]) != osd["class"]:
            ids = [str(osd["id"])]
            yield "classes", f"osd.{osd['id']} unset", {"prefix": "osd crush rm-device-class", "ids": ids}, b""
            command = {"prefix": "osd crush set-device-class", "class": osd["class"], "ids": ids}
            yield "classes", f"osd.{osd['id']} {osd['class']}", command, b""


def racks(cluster: Cluster, wanted: dict[str, str]) -> Changes:
    """Rename the CRUSH bucket of a rack whose hosts all have the same new rack name. Otherwise the OSDs would move to
    a new bucket at their next start, and nearly all data would be rebalanced."""
    nodes = {node["id"]: node for node in cluster.must("osd tree")["nodes"]}
    have = {
        node["name"]: [nodes[each]["name"] for each in node["children"]]
        for node in nodes.values()
        if node["type"] == "rack"
    }
    names = {*have}
    for old, hosts in have.items():
        new = {wanted.get(host) for host in hosts}
        if len(new) == 1 and (name := new.pop()) and old not in wanted.values() and name not in names:
            names.add(name)
            yield old, f"renamed to {name}", {"prefix": "osd crush rename-bucket", "srcname": old, "dstname": name}, b""


def min_client(cluster: Cluster, wanted: str) -> Changes:
    # Release names are in alphabetical order.
    if cluster.must("osd dump").get("require_min_compat_client", "") < wanted:
        command = {"prefix": "osd set-require-min-compat-client", "version": wanted}
        yield "clients", f"at least {wanted}", command, b""


def crush_rules(cluster: Cluster, names: set[str], domain: str) -> Changes:
    for name in sorted(names - {*cluster.must("osd crush rule ls")}):
        command = {"prefix": "osd crush rule create-replicated", "name": name, "root": "default", "type": domain}
        yield "rules", name, {**command, **({"class": class_of(name)} if class_of(name) else {})}, b""


def pools(cluster: Cluster, wanted: dict[str, Any], default_rule: str) -> Changes:
    have = {each["pool_name"]: each for each in cluster.must("osd pool ls", detail="detail")}
    rules = {each["rule_name"]: each["rule_id"] for each in cluster.must("osd crush rule dump")}
    ours = {number for name, number in rules.items() if is_ours(name)}
    for name, pool in wanted.items():
        rule_name = pool.get("rule", default_rule)
        now: dict[str, Any] | None = have.get(name)
        if now and pool.get("keeps_own_rule") and now["crush_rule"] not in ours:
            continue
        if now is None:
            create: Command = {"prefix": "osd pool create", "pool": name, "pool_type": "replicated", "rule": rule_name}
            # Otherwise Ceph reports success but creates no pool whose name starts with a dot, such as .rgw.root.
            create["yes_i_really_mean_it"] = True
            yield name, "pool", {**create, **pool["create"], "size": pool["size"]}, b""
            now = {
                "size": pool["size"],
                "min_size": None,
                "crush_rule": rules.get(rule_name),
                "application_metadata": {},
            }
        for key, is_now, value in (
            ("size", now["size"], pool["size"]),
            ("min_size", now["min_size"], pool["min_size"]),
            ("crush_rule", now["crush_rule"], rules.get(rule_name)),
        ):
            if is_now != value:
                new = rule_name if key == "crush_rule" else str(value)
                yield name, f"{key} {new}", {"prefix": "osd pool set", "pool": name, "var": key, "val": new}, b""
        pg_num_max = pool["create"].get("pg_num_max", 0)
        if 0 < now.get("options", {}).get("pg_num_max", 0) < pg_num_max:
            higher = {"prefix": "osd pool set", "pool": name, "var": "pg_num_max", "val": str(pg_num_max)}
            yield name, f"pg_num_max {pg_num_max}", higher, b""
        if pool["application"] not in now["application_metadata"]:
            enable = {"prefix": "osd pool application enable", "pool": name, "app": pool["application"]}
            yield name, pool["application"], {**enable, "yes_i_really_mean_it": True}, b""


def changes(cluster: Cluster, wanted: dict[str, Any]) -> Iterator[Changes]:
    """Groups of changes, to be applied in order: pools need the rule."""
    yield users(cluster, wanted.get("users", {}), wanted.get("retired", ()))
    yield osds(cluster, wanted.get("osds", []))
    if with_class := [osd for osd in wanted.get("osds", []) if "class" in osd]:
        yield classes(cluster, with_class)
    if wanted.get("racks"):
        yield racks(cluster, wanted["racks"])
    if wanted.get("min_client"):
        yield min_client(cluster, wanted["min_client"])
    if wanted.get("pools"):
        default, domain = wanted["rule"]
        yield crush_rules(cluster, {pool.get("rule", default) for pool in wanted["pools"].values()}, domain)
        yield pools(cluster, wanted["pools"], default)


def check(cluster: Cluster, wanted: dict[str, Any]) -> tuple[bool, str]:
    try:
        left = [f"{target}: {what}" for each in changes(cluster, wanted) for target, what, _, _ in each]
    except SystemExit as error:
        return False, str(error)
    return not left, "\n".join(left)


def run(cluster: Cluster, target: str, command: Command, inbuf: bytes) -> None:
    """Run a change, or exit with Ceph's error. If older pools left less room below `mon_max_pg_per_osd` than planned,
    a new pool is retried with half the PGs."""
    code, _, message = cluster.ask(inbuf=inbuf, **command)
    if code == -errno.ERANGE and command.get("pg_num", 1) > 1:
        half = {key: command[key] // 2 for key in ("pg_num", "pg_num_min") if key in command}
        print(f"{target}: {message}; trying pg_num {half['pg_num']}")
        run(cluster, target, {**command, **half}, inbuf)
    elif code:
        raise SystemExit(f"{target}: {error_text(command['prefix'], code, message)}")


def apply(cluster: Cluster, wanted: dict[str, Any]) -> None:
    """Each command waits for a Paxos commit (a quarter of a second), so different objects are changed in parallel."""

    def make(group: Iterable[tuple[str, str, Command, bytes]]) -> None:
        for target, what, command, inbuf in group:
            print(f"{target}: {what}")
            run(cluster, target, command, inbuf)

    with ThreadPoolExecutor(8) as threads:
        for each in changes(cluster, wanted):
            list(threads.map(make, [list(own) for _, own in itertools.groupby(each, key=lambda item: item[0])]))


def main() -> None:
    wanted = json.load(sys.stdin)
    with Cluster() as cluster:
        if sys.argv[1] == "check":
            print(json.dumps([check(cluster, each) for each in wanted]))
        else:
            apply(cluster, wanted)


if __name__ == "__main__":
    main()
