"""Ceph where a rack is what fails, its journals on faster devices: a lab of storage hosts alone."""

from __future__ import annotations

import json
import os
from collections.abc import Generator
from dataclasses import dataclass, replace
from pathlib import Path
from typing import Any

import pytest
from standing_lab import changed, until, with_services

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

# Of no file in clouds/: a killed test's lab is taken down by its name.
NAME, NUMBER = "test-racks", 77
ANOTHER = """
  s4:
    roles: [storage]
    rack: r3
    networks:
      management: 10.75.0.34
      storage: 10.75.2.34
    disks: {a: {db_gigabytes: 1}, b: {db_gigabytes: 1}}
"""


@dataclass(frozen=True)
class Racked:
    """The storage hosts of a design."""

    hosts: Fleet

    def on(self, host: str, *command: str, stdin: str = "") -> str:
        return run(self.hosts[host], command, stdin=stdin)

    def ask(self, *words: str) -> Any:
        return json.loads(self.on("s1", "ceph", *words, "--format", "json"))

    def placed(self) -> list[dict[str, Any]]:
        """Every placement group: its state, and the OSDs that have its copies."""
        return self.ask("pg", "dump", "pgs_brief")["pg_stats"]

    def with_copies(self) -> set[int]:
        return {osd for group in self.placed() for osd in group["acting"]}

    def settle(self) -> None:
        """Until all copies are where they belong."""
        until(
            lambda: {group["state"] for group in self.placed()} == {"active+clean"},
            "all placement groups to be clean",
            300,
        )

    def racks_of_copies(self) -> set[tuple[str, ...]]:
        """Of the placement groups, each way that their copies lie."""
        nodes = {node["id"]: node for node in self.ask("osd", "tree")["nodes"]}
        above = {child: node for node in nodes.values() for child in node.get("children", ())}
        rack = {osd: above[above[osd]["id"]]["name"] for osd, node in nodes.items() if node["type"] == "osd"}
        return {tuple(sorted(rack[osd] for osd in group["acting"])) for group in self.placed()}


def built(file: Path, folder: Path, more: str = "") -> Racked:
    """The standing lab's design with racks as failure domains and these hosts besides: its storage, with one pool, all
    of it clean."""
    text = with_services(file.read_text() + more, "  ceph: {failure_domain: rack}\n")
    faster = ("disks: {a: {}, b: {}}", "disks: {a: {db_gigabytes: 1}, b: {db_gigabytes: 1}}")
    design = changed(
        text, folder / "racks.yaml", ("name: test\n", f"name: {NAME}\n"), ("10.75.", f"10.{NUMBER}."), faster
    )
    whole, state = load(design, catalogue()), State(NAME)
    names = ("ceph", "ceph-mgr", "ceph-osd")
    cloud = replace(whole, hosts=whole.having("storage"), services={name: whole.services[name] for name in names})
    lab.up(cloud, packages(whole), masked(whole), state, silent)
    pool = ceph.provide(cloud, state.vault(), "this test", pools=[ceph.Pool("blocks")], users={})
    made = Stage(name="pool", after=("ceph-osd",), parts=(), steps=(pool,))
    racked = Racked(fleet(cloud, state))
    apply((*stages(cloud, state.vault()), made), racked.hosts, silent, state.journal)
    racked.settle()
    return racked


@pytest.fixture
def folder(lab_state: None, tmp_path: Path) -> Generator[Path]:
    lab.down(NAME, State(NAME), silent)
    yield tmp_path
    lab.down(NAME, State(NAME), silent)


def test_a_rack_is_lost_and_no_data_with_it(file: Path, folder: Path) -> None:
    """Nor does a host that joins its rack later bring two copies together."""
    racked = built(file, folder)
    assert racked.racks_of_copies() == {("r1", "r2", "r3")}
    assert [osd["bluefs_dedicated_db"] for osd in racked.ask("osd", "metadata")] == ["1"] * 6, (
        "a journal on a slow disk"
    )
    racked.on("s1", "rados", "--pool", "blocks", "put", "before", "-", stdin="three racks")

    racked = built(file, folder, ANOTHER)
    joined = set(racked.ask("osd", "ls")) - set(range(6))
    assert len(joined) == 2
    # Managers hear of a new place of copies every few seconds.
    until(lambda: bool(joined & racked.with_copies()), "copies to move to the new host", 300)
    racked.settle()
    assert racked.racks_of_copies() == {("r1", "r2", "r3")}

    for host in ("s3", "s4"):
        victim = racked.hosts[host]
        assert isinstance(victim, Power)
        victim.power_off()
    pool = ("timeout", "90", "rados", "--pool", "blocks")
    assert racked.on("s1", *pool, "get", "before", "-") == "three racks"
    racked.on("s1", *pool, "put", "after", "-", stdin="two racks")
    assert racked.on("s2", *pool, "get", "after", "-") == "two racks"
