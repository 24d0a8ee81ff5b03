from __future__ import annotations

import json
import re
import threading
import time
from dataclasses import replace
from itertools import chain, repeat
from pathlib import Path

import pytest

from fournines.cli.clouds import load
from fournines.drills import cores, neighbours
from fournines.state import State


def test_a_slowdown_in_mid_drill_gets_a_note() -> None:
    (note,) = neighbours.notes([1] * 10 + [0.3, 0.4, 0.4, 0.4, 0.6] + [0.9] * 5, 0, 40)
    assert re.search(r"40%.* speed.* 25%", note)


def test_brief_slowdowns_get_no_note() -> None:
    assert not [*neighbours.notes([1, 0.2, 1, 0.4] + [1] * 16, 1, 40)]
    assert not [*neighbours.notes([], 0, 1)]


def one_busy_host(lab: Path) -> dict[str, float]:
    return {"c1": time.monotonic()}


def test_labs_are_monitored_and_real_hosts_are_not(monkeypatch: pytest.MonkeyPatch, tmp_path: Path) -> None:
    sampled, stolen = threading.Semaphore(0), chain([100.0], repeat(125.0))
    monkeypatch.setattr(neighbours, "_EVERY_S", 0.001)
    monkeypatch.setattr(neighbours, "cpu_seconds", one_busy_host)
    monkeypatch.setattr(cores, "sample_speed", lambda: sampled.release() or 0.5)
    monkeypatch.setattr(cores, "times", lambda: cores.Times(busy=0, idle=time.monotonic(), stolen=next(stolen)))
    monkeypatch.setattr("os.cpu_count", lambda: 2)
    monkeypatch.setenv("NINES_STATE", str(tmp_path))
    notes: list[str] = []
    state, of_metal, of_lab = State("lab"), tmp_path / "metal", tmp_path / "cores.jsonl"
    with (
        neighbours.monitoring(load("metal-example"), state, notes.append, of_metal),
        neighbours.monitoring(load("lab"), state, notes.append, of_lab),
    ):
        assert all(sampled.acquire(timeout=30) for _ in range(6))
    slow, steal = notes
    assert re.search(r"50%.* speed.* 100%", slow)
    assert re.search(r"steal.* 12\.5 s", steal)
    lines = [json.loads(line) for line in of_lab.read_text().splitlines()]
    assert len(lines) >= 6
    assert all(line["pace"] == 0.5 and "c1" in line["busy"] for line in lines)
    assert not of_metal.exists()


def test_containers_over_ssh_are_monitored_without_cgroups(monkeypatch: pytest.MonkeyPatch, tmp_path: Path) -> None:
    sampled = threading.Semaphore(0)
    monkeypatch.setattr(neighbours, "_EVERY_S", 0.001)
    monkeypatch.setattr(neighbours, "Group", None)
    monkeypatch.setattr("fournines.drills.core_usage._NOTE_AFTER_S", 0.001)
    monkeypatch.setattr(cores, "sample_speed", lambda: sampled.release() or 1)
    monkeypatch.setattr(cores, "times", lambda: cores.Times(busy=time.monotonic(), idle=0, stolen=0))
    monkeypatch.setenv("NINES_STATE", str(tmp_path))
    metal = load("metal-example")
    cloud = replace(metal, hosts=tuple(replace(host, container=True) for host in metal.hosts))
    notes: list[str] = []
    with neighbours.monitoring(cloud, State(cloud.name), notes.append, tmp_path / "cores.jsonl"):
        assert all(sampled.acquire(timeout=30) for _ in range(6))
    lines = [json.loads(line) for line in (tmp_path / "cores.jsonl").read_text().splitlines()]
    assert {name for line in lines for name in line["busy"]} == {"machine"}
    (note,) = notes
    assert "saturated" in note
    assert "outside" not in note
