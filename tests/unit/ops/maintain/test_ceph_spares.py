"""The Ceph commands of maintenance, and how their results are interpreted."""

from __future__ import annotations

import contextlib
from pathlib import Path
from typing import Any

import pytest
from maintenance_views import cloud

from fournines.errors import HostError
from fournines.events import silent
from fournines.model.steps import Command
from fournines.ops.maintain.site import Site
from fournines.ops.maintain.storage import Storage
from fournines.services.ceph.onhost import ceph_maintain
from fournines.state import Vault

_TREE = {
    "nodes": [
        {"id": -1, "name": "default", "type": "root", "children": [-2, -3]},
        {"id": -2, "name": "s1", "type": "host", "children": [1, 0]},
        {"id": -3, "name": "s2", "type": "host", "children": [2]},
    ]
}


class FakeCluster:
    """A cluster with a canned result for each command."""

    def __init__(self, **answers: Any) -> None:
        self.answers = {"osd tree": _TREE, "mon dump": {"mons": [{"name": "s1"}]}, **answers}
        self.asked: list[tuple[str, Any]] = []

    def must(self, prefix: str, **words: Any) -> Any:
        return self.answers[prefix]

    def ask(self, prefix: str, mgr: bool = False, **words: Any) -> tuple[int, Any, str]:
        self.asked.append((prefix, words["ids"]))
        return self.answers.get(prefix, (0, None, ""))


def spare(host: str, **answers: Any) -> tuple[list[str], list[tuple[str, Any]]]:
    cluster: Any = FakeCluster(**answers)
    return ceph_maintain.stop_blockers(cluster, host), cluster.asked


def test_ok_to_stop_covers_only_that_hosts_daemons() -> None:
    assert spare("s1") == ([], [("osd ok-to-stop", ["0", "1"]), ("mon ok-to-stop", ["s1"])])
    assert spare("s2") == ([], [("osd ok-to-stop", ["2"])])
    assert spare("g1") == ([], [])


def test_cephs_reasons_are_passed_on_verbatim() -> None:
    unsafe = (-16, None, "unsafe to stop osd(s) at this time (3 PGs are or would become offline)")
    assert spare("s1", **{"osd ok-to-stop": unsafe})[0] == [unsafe[2]]
    assert spare("s1", **{"mon ok-to-stop": (-16, None, "")})[0] == ["mon ok-to-stop: -16"]


@pytest.mark.parametrize("code", [0, -16])
def test_osds_are_restarted_only_when_ok_to_stop(monkeypatch: pytest.MonkeyPatch, code: int) -> None:
    cluster = FakeCluster(**{"osd ok-to-stop": (code, None, ""), "mon ok-to-stop": (-16, None, "")})
    monkeypatch.setattr(ceph_maintain, "Cluster", lambda: contextlib.nullcontext(cluster))
    assert ceph_maintain.main("spared", "s1") == (1 if code else 0)
    assert ceph_maintain.main("spare", "s1") == 0, "the caller reads the reasons from the output"


def test_a_scrub_counts_as_clean() -> None:
    states = [("active+clean", 20), ("active+clean+scrubbing", 1), ("active+undersized+degraded", 4)]
    groups = [{"state_name": name, "count": count} for name, count in states]
    cluster: Any = FakeCluster(status={"pgmap": {"pgs_by_state": groups}})
    assert ceph_maintain.unclean_pgs(cluster, "s1") == ["4 active+undersized+degraded"]


@pytest.mark.parametrize(("down", "waits"), [(0, True), (2, False)], ids=["its own", "another host's"])
def test_recovery_is_not_awaited_for_osds_of_another_dead_host(down: int, waits: bool) -> None:
    disks = [{"id": osd, "type": "osd", "status": "down" if osd == down else "up"} for osd in (0, 1, 2)]
    groups = [{"state_name": "active+undersized+degraded", "count": 4}]
    tree = {"nodes": [*_TREE["nodes"], *disks]}
    cluster: Any = FakeCluster(**{"osd tree": tree, "status": {"pgmap": {"pgs_by_state": groups}}})
    assert bool(ceph_maintain.unclean_pgs(cluster, "s1")) is waits


def test_another_mon_is_used_when_the_first_is_dead(tmp_path: Path) -> None:
    asked: list[str] = []

    class FirstMonDead(Site):
        def run(self, host: str, command: Command) -> str:
            asked.append(host)
            if host == "n1":
                raise HostError(host, "timed out after 60 s")
            return "[]"

    Storage().drain(FirstMonDead(cloud(tmp_path), {}, Vault(tmp_path), silent), "n2")
    assert asked == ["n1", "n3"]
