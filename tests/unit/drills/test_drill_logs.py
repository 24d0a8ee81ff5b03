"""Log collection through a real shell, with a fake `journalctl`."""

from __future__ import annotations

import json
from collections.abc import Sequence
from contextlib import nullcontext
from dataclasses import replace
from pathlib import Path

import pytest

from fournines.drills.logs import PEERS, collecting, relevant_hosts, save
from fournines.errors import DrillError
from fournines.events import silent
from fournines.model import load
from fournines.services import catalogue

CLOUD = load(Path(__file__).parents[3] / "clouds/lab.yaml", catalogue())


class Journal:
    """A host with these lines in its journal."""

    def __init__(self, folder: Path, name: str, lines: Sequence[str]) -> None:
        self.name = name
        self.bin = folder / f"bin-{name}"
        self.bin.mkdir()
        (self.bin / "lines").write_text("".join(line + "\n" for line in lines))
        (self.bin / "journalctl").write_text(f'#!/bin/sh\necho "$@" > {self.bin}/asked\ncat {self.bin}/lines\n')
        (self.bin / "journalctl").chmod(0o755)

    def argv(self, command: Sequence[str]) -> list[str]:
        return ["env", f"PATH={self.bin}:/usr/bin:/bin", *command]


def entry(unit: str, message: object, at: int = 1_000_000, **more: object) -> str:
    known = {"__REALTIME_TIMESTAMP": str(at), "_SYSTEMD_UNIT": unit, "MESSAGE": message}
    return json.dumps({**known, "SYSLOG_IDENTIFIER": "it", "_PID": "7", **more})


def test_the_journal_is_split_by_service(tmp_path: Path) -> None:
    host = Journal(
        tmp_path,
        "c1",
        [
            entry("mariadb.service", "one"),
            entry("init.scope", "Started it", UNIT="galera-member.service"),
            entry("ceph-osd@0.service", [255, 104, 105]),
            entry("user@0.service/../x", None, 2_500_000),
            entry("x.service", ["said", "twice"]),
        ],
    )
    save(CLOUD, {"c1": host}, ["c1"], 10.7, 20.2, tmp_path / "logs")
    found = {path.name: path.read_text() for path in (tmp_path / "logs").iterdir()}
    assert found == {
        "c1-galera.log": "1970-01-01T00:00:01.000000Z it[7]: one\n1970-01-01T00:00:01.000000Z it[7]: Started it\n",
        "c1-ceph-osd@0.log": "1970-01-01T00:00:01.000000Z it[7]: \N{REPLACEMENT CHARACTER}hi\n",
        "c1-user@0.service_.._x.log": "1970-01-01T00:00:02.500000Z it[7]: \n",
        "c1-x.log": "1970-01-01T00:00:01.000000Z it[7]: said; twice\n",
    }
    assert "--since=@10 --until=@21" in (host.bin / "asked").read_text()


def test_a_large_journal_is_truncated_and_marked(tmp_path: Path) -> None:
    host = Journal(tmp_path, "c1", [entry("mariadb.service", "x" * 100)] * 300)
    save(CLOUD, {"c1": host}, ["c1"], 0, 1, tmp_path / "logs", limit=5000)
    saved = (tmp_path / "logs/c1-galera.log").read_text()
    assert 4000 < len(saved) <= 5000
    assert saved.endswith("x\n"), "whole lines"
    assert "5000 bytes" in (tmp_path / "logs/c1-cut.log").read_text()


def test_an_unreadable_journal_records_the_error(tmp_path: Path) -> None:
    good, bad = Journal(tmp_path, "c1", [entry("x", "y")]), Journal(tmp_path, "c2", [])
    bad.argv = lambda command: ["false"]
    save(CLOUD, {"c1": good, "c2": bad}, ["c1", "c2"], 0, 1, tmp_path / "logs")
    assert (tmp_path / "logs/c1-x.log").exists()
    assert "exit 1" in (tmp_path / "logs/c2-unread.log").read_text()


@pytest.mark.parametrize(
    ("own_folder", "has_target", "raises", "saved"),
    [
        pytest.param(False, True, None, "c1 c2 c3 s1 s2 s3", id="with a report"),
        pytest.param(False, True, DrillError("the baseline is not clean"), "c1 c2 c3 s1 s2 s3", id="without a report"),
        pytest.param(True, False, DrillError("not healthy"), "c1 c2 c3", id="refused in a campaign"),
        pytest.param(False, False, DrillError("not healthy"), "", id="refused before it has a folder"),
        pytest.param(True, True, KeyboardInterrupt(), "", id="interrupted"),
    ],
)
def test_a_drill_saves_logs_of_controllers_targets_and_peers(
    tmp_path: Path, own_folder: bool, has_target: bool, raises: BaseException | None, saved: str
) -> None:
    fleet = {host.name: Journal(tmp_path, host.name, [entry("x", "y")]) for host in CLOUD.hosts}
    ends = pytest.raises(type(raises)) if raises else nullcontext()
    with ends, collecting(CLOUD, {**fleet}, silent, tmp_path if own_folder else None) as on_target:
        if has_target:
            on_target(["s2"], tmp_path)
        if raises:
            raise raises
    assert {path.name for path in tmp_path.glob("logs/*")} == {f"{name}-x.log" for name in saved.split()}


def test_the_number_of_peers_is_limited() -> None:
    many = tuple(replace(CLOUD.host("s1"), name=f"s{number}") for number in range(1, 41))
    cloud = replace(CLOUD, hosts=(CLOUD.host("c1"), *many))
    assert relevant_hosts(cloud, ["s30"]) == ["c1", *(host.name for host in many[:PEERS]), "s30"]
    assert relevant_hosts(cloud, ["c1"]) == ["c1"]
