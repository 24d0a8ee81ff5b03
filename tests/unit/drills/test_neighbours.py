from __future__ import annotations

import json
import threading
import time
from dataclasses import replace
from itertools import chain, repeat
from pathlib import Path

import pytest

from fournines.cli.clouds import load
from fournines.drills import cores, neighbours
from fournines.state import State


def test_cores_that_were_slow_in_the_middle_alone_are_noted() -> None:
    (note,) = neighbours.notes([1] * 10 + [0.3, 0.4, 0.4, 0.4, 0.6] + [0.9] * 5, 0, 40)
    assert note.startswith("cores had 40% of their usual speed for 25% of the time: ")


def test_moments_are_not() -> None:
    assert not [*neighbours.notes([1, 0.2, 1, 0.4] + [1] * 16, 1, 40)]
    assert not [*neighbours.notes([], 0, 1)]


def one_busy_host(lab: Path) -> dict[str, float]:
    return {"c1": time.monotonic()}


def test_a_lab_is_watched_all_the_while_and_real_hosts_never(monkeypatch: pytest.MonkeyPatch, tmp_path: Path) -> None:
    looks, stolen = threading.Semaphore(0), chain([100.0], repeat(125.0))
    monkeypatch.setattr(neighbours, "_EVERY_S", 0.001)
    monkeypatch.setattr(neighbours, "cpu_seconds", one_busy_host)
    monkeypatch.setattr(cores, "glimpse", lambda: looks.release() or 0.5)
    monkeypatch.setattr(cores, "times", lambda: cores.Times(busy=0, idle=time.monotonic(), stolen=next(stolen)))
    monkeypatch.setattr("os.cpu_count", lambda: 2)
    monkeypatch.setenv("NINES_STATE", str(tmp_path))
    said: list[str] = []
    state, of_metal, of_lab = State("lab"), tmp_path / "metal", tmp_path / "cores.jsonl"
    with (
        neighbours.watched(load("metal-example"), state, said.append, of_metal),
        neighbours.watched(load("lab"), state, said.append, of_lab),
    ):
        assert all(looks.acquire(timeout=30) for _ in range(6))
    assert [each.split(":")[0] for each in said] == [
        "cores had 50% of their usual speed for 100% of the time",
        "this machine's hypervisor took the cores for 12.5 s",
    ]
    lines = [json.loads(line) for line in of_lab.read_text().splitlines()]
    assert len(lines) >= 6
    assert all(line["pace"] == 0.5 and "c1" in line["busy"] for line in lines)
    assert not of_metal.exists()


def test_containers_over_ssh_are_watched_without_a_labs_cgroups(
    monkeypatch: pytest.MonkeyPatch, tmp_path: Path
) -> None:
    looks = threading.Semaphore(0)
    monkeypatch.setattr(neighbours, "_EVERY_S", 0.001)
    monkeypatch.setattr(neighbours, "Group", None)
    monkeypatch.setattr("fournines.drills.core_usage._WORTH_S", 0.001)
    monkeypatch.setattr(cores, "glimpse", lambda: looks.release() or 1)
    monkeypatch.setattr(cores, "times", lambda: cores.Times(busy=time.monotonic(), idle=0, stolen=0))
    monkeypatch.setenv("NINES_STATE", str(tmp_path))
    metal = load("metal-example")
    cloud = replace(metal, hosts=tuple(replace(host, container=True) for host in metal.hosts))
    said: list[str] = []
    with neighbours.watched(cloud, State(cloud.name), said.append, tmp_path / "cores.jsonl"):
        assert all(looks.acquire(timeout=30) for _ in range(6))
    lines = [json.loads(line) for line in (tmp_path / "cores.jsonl").read_text().splitlines()]
    assert {name for line in lines for name in line["busy"]} == {"machine"}
    (note,) = said
    assert "full" in note
    assert "outside" not in note
