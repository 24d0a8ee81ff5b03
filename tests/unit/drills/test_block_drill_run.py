"""A whole block storage drill, with the real probers and programs but fake hosts and librbd."""

from __future__ import annotations

import shutil
import threading
from collections.abc import Mapping, Sequence
from dataclasses import dataclass, field, replace
from pathlib import Path
from typing import Any

from fake_ceph import ClientHost, FakeCeph
from fake_cloud import FakeCloud, Member
from test_drill_run import cloud, run_of, views

from fournines.deploy.gather import CheckResult
from fournines.deploy.inspect import HostView, ServiceView
from fournines.drills.drill import Run
from fournines.drills.faults import Fault
from fournines.drills.windows import Windows
from fournines.hosts import Host as Reached
from fournines.model.cloud import Placement
from fournines.model.strategies import QUORUM

STORAGE = ("s1", "s2", "s3")


@dataclass
class Stall(Fault):
    """Block I/O stalls for some seconds, or until the heal."""

    name = "stall"
    letter = "F"
    silences = True
    target = "storage"
    ceph: FakeCeph
    seconds: float = 0.0
    injected_on: list[list[str]] = field(default_factory=list[list[str]])

    def inject(self, targets: Sequence[Reached]) -> None:
        self.injected_on.append([host.name for host in targets])
        self.ceph.become("blocked")
        if self.seconds:
            threading.Timer(self.seconds, lambda: self.ceph.become("up")).start()

    def heal(self, targets: Sequence[Reached]) -> None:
        self.ceph.become("up")


@dataclass
class StallUntilHealed(Stall):
    name = "stall-until-healed"
    letter = "Q"
    target = "storage:2"
    blocks = True


class Controller:
    """A controller that is both a database member and a Ceph client."""

    def __init__(self, name: str, keystone: FakeCloud, ceph: FakeCeph) -> None:
        self.name = name
        self._member = Member(name, keystone.tables.folder)
        self._client = ClientHost(name, ceph)

    def argv(self, command: Sequence[str]) -> list[str]:
        mine = command[0] == "mariadb" or command[:2] == ("python3", "-IS")
        return (self._member if mine else self._client).argv(command)


def seen() -> Mapping[str, HostView]:
    healthy = HostView(
        True, "", {name: ServiceView(CheckResult(True, "", 0.1), {}, "") for name in ("ceph", "ceph-osd")}
    )
    return {**views(), **dict.fromkeys(STORAGE, healthy)}


def drilled(keystone: FakeCloud, ceph: FakeCeph, folder: Path, fault: Stall, **windows: float) -> dict[str, Any]:
    here = cloud()
    control = tuple(replace(host, roles=frozenset({"control"})) for host in here.hosts)
    storage = tuple(replace(here.hosts[0], name=name, roles=frozenset({"storage"})) for name in STORAGE)
    services = {name: Placement(name, QUORUM, storage, (), ()) for name in ("ceph", "ceph-osd")}
    fleet = {host.name: Controller(host.name, keystone, ceph) for host in (*control, *storage)}
    run: Run = run_of(
        keystone,
        folder,
        fault,
        fault.target,
        cloud=replace(here, hosts=(*control, *storage), services={**here.services, **services}),
        fleet=fleet,
        look=seen,
        windows=Windows(baseline=3, steady=2, healthy=10, failback=3, **windows),
    )
    # A stall of this machine voids a drill, so retry.
    for _ in range(5):
        fault.injected_on.clear()
        shutil.rmtree(folder, ignore_errors=True)
        if not (report := run()).void:
            break
    assert not report.void
    assert report.text()
    return report.as_json()


def test_loss_of_one_storage_host(keystone: FakeCloud, tmp_path: Path) -> None:
    ceph = FakeCeph(tmp_path / "ceph")
    fault = Stall(ceph, seconds=6)
    data = drilled(keystone, ceph, tmp_path / "results", fault)
    assert fault.injected_on == [["s1"]]
    probes = {probe["name"]: probe for probe in data["probes"]}
    for name in ("block-write", "block-read"):
        outage = probes[name]["phases"]["fault"]["outage"]
        assert outage["lower_s"] <= 6.5
        assert 6 <= outage["upper_s"] < 60
        assert probes[name]["kinds"] == {"deadline": probes[name]["errors"]}
        assert probes[name]["budget_s"] == 30
        assert probes[name]["bound_s"] > 6
    assert probes["token"]["bound_s"] == 0, "the APIs do not depend on storage"
    audits = {audit["name"]: audit["verdict"] for audit in data["audits"]}
    assert audits["acknowledged-blocks"] == "ok"
    assert "blocked-and-resumed" not in audits
    assert ceph.images() == [], "the probes' images are removed"


def test_loss_of_two_storage_hosts(keystone: FakeCloud, tmp_path: Path) -> None:
    """Writes must pause, lose nothing, and resume."""
    ceph = FakeCeph(tmp_path / "ceph")
    (ceph.folder / "volumes" / "fournines-probe-of-a-killed-drill").touch()
    fault = StallUntilHealed(ceph)
    data = drilled(keystone, ceph, tmp_path / "results", fault, blocked=5)
    assert fault.injected_on == [["s1", "s2"]]
    probes = {probe["name"]: probe for probe in data["probes"]}
    write = probes["block-write"]
    assert (write["budget_s"], write["bound_s"], write["budget_kept"], write["bound_held"]) == (None, None, None, None)
    assert write["phases"]["fault"]["outage"]["lower_s"] >= 4
    assert set(probes["token"]["kinds"]) <= {"deadline"}
    audits = {audit["name"]: audit for audit in data["audits"]}
    assert {audit["verdict"] for audit in audits.values()} == {"ok"}
    assert "blocked for 5 s" in audits["blocked-and-resumed"]["detail"]
    assert ceph.images() == []
