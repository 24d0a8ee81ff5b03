"""Ceph with racks as failure domains and separate DB devices, in a lab of storage hosts only."""

from __future__ import annotations

import json
import os
from collections.abc import Generator
from dataclasses import dataclass, replace
from pathlib import Path
from typing import Any

import pytest
from running_lab import wait_until, with_services, write_edited

from fournines.deploy.apply import apply
from fournines.deploy.stages import masked, packages, stages
from fournines.events import silent
from fournines.hosts import Fleet, Power, lab, run
from fournines.hosts.fleet import fleet
from fournines.model import load
from fournines.model.steps import Stage
from fournines.services import catalogue
from fournines.services.ceph import cluster as ceph
from fournines.state import State

pytestmark = [
    pytest.mark.lab,
    pytest.mark.timeout(1800),
    pytest.mark.skipif(os.geteuid() != 0, reason="a lab needs root: namespaces, mounts and cgroups"),
]

# Not used by any file in clouds/: the lab of a killed test is removed by this name.
NAME, NUMBER = "test-racks", 77
EXTRA_HOST = """
  s4:
    roles: [storage]
    rack: r3
    networks:
      management: 10.75.0.34
      storage: 10.75.2.34
    disks: {a: {db_gigabytes: 1}, b: {db_gigabytes: 1}}
"""


@dataclass(frozen=True)
class Cluster:
    """The storage hosts of the test's cloud."""

    hosts: Fleet

    def on(self, host: str, *command: str, stdin: str = "") -> str:
        return run(self.hosts[host], command, stdin=stdin)

    def ceph_json(self, *args: str) -> Any:
        return json.loads(self.on("s1", "ceph", *args, "--format", "json"))

    def placement_groups(self) -> list[dict[str, Any]]:
        """Every placement group, with its state and OSDs."""
        return self.ceph_json("pg", "dump", "pgs_brief")["pg_stats"]

    def acting_osds(self) -> set[int]:
        return {osd for group in self.placement_groups() for osd in group["acting"]}

    def wait_clean(self) -> None:
        """Wait until all placement groups are active+clean."""
        wait_until(
            lambda: {group["state"] for group in self.placement_groups()} == {"active+clean"},
            "all placement groups to be clean",
            300,
        )

    def replica_racks(self) -> set[tuple[str, ...]]:
        """The distinct combinations of racks that hold a placement group's replicas."""
        nodes = {node["id"]: node for node in self.ceph_json("osd", "tree")["nodes"]}
        parent = {child: node for node in nodes.values() for child in node.get("children", ())}
        rack = {osd: parent[parent[osd]["id"]]["name"] for osd, node in nodes.items() if node["type"] == "osd"}
        return {tuple(sorted(rack[osd] for osd in group["acting"])) for group in self.placement_groups()}


def build(file: Path, folder: Path, more: str = "") -> Cluster:
    """Build only the storage of the test cloud, with rack failure domains, the hosts in `more` and one clean pool."""
    text = with_services(file.read_text() + more, "  ceph: {failure_domain: rack}\n")
    faster = ("disks: {a: {}, b: {}}", "disks: {a: {db_gigabytes: 1}, b: {db_gigabytes: 1}}")
    design = write_edited(
        text, folder / "racks.yaml", ("name: test\n", f"name: {NAME}\n"), ("10.75.", f"10.{NUMBER}."), faster
    )
    whole, state = load(design, catalogue()), State(NAME)
    names = ("ceph", "ceph-mgr", "ceph-osd")
    cloud = replace(whole, hosts=whole.having("storage"), services={name: whole.services[name] for name in names})
    lab.up(cloud, packages(whole), masked(whole), state, silent)
    pool = ceph.provide(cloud, state.vault(), "this test", pools=[ceph.Pool("blocks")], users={})
    pool_stage = Stage(name="pool", after=("ceph-osd",), parts=(), steps=(pool,))
    cluster = Cluster(fleet(cloud, state))
    apply((*stages(cloud, state.vault()), pool_stage), cluster.hosts, silent, state.journal)
    cluster.wait_clean()
    return cluster


@pytest.fixture
def folder(lab_state: None, tmp_path: Path) -> Generator[Path]:
    lab.down(NAME, State(NAME), silent)
    yield tmp_path
    lab.down(NAME, State(NAME), silent)


def test_losing_a_rack_loses_no_data(file: Path, folder: Path) -> None:
    """Also checks that adding a host to a rack never puts two replicas in that rack."""
    cluster = build(file, folder)
    assert cluster.replica_racks() == {("r1", "r2", "r3")}
    assert [osd["bluefs_dedicated_db"] for osd in cluster.ceph_json("osd", "metadata")] == ["1"] * 6, (
        "an OSD has no dedicated DB device"
    )
    cluster.on("s1", "rados", "--pool", "blocks", "put", "before", "-", stdin="three racks")

    cluster = build(file, folder, EXTRA_HOST)
    joined = set(cluster.ceph_json("osd", "ls")) - set(range(6))
    assert len(joined) == 2
    # Managers learn of new placements only every few seconds.
    wait_until(lambda: bool(joined & cluster.acting_osds()), "replicas to move to the new host", 300)
    cluster.wait_clean()
    assert cluster.replica_racks() == {("r1", "r2", "r3")}

    for host in ("s3", "s4"):
        victim = cluster.hosts[host]
        assert isinstance(victim, Power)
        victim.power_off()
    pool = ("timeout", "90", "rados", "--pool", "blocks")
    assert cluster.on("s1", *pool, "get", "before", "-") == "three racks"
    cluster.on("s1", *pool, "put", "after", "-", stdin="two racks")
    assert cluster.on("s2", *pool, "get", "after", "-") == "two racks"
