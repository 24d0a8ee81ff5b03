from __future__ import annotations

from pathlib import Path

import pytest

from fournines.drills import cores


def test_a_machine_that_takes_twice_as_long_is_half_as_fast(monkeypatch: pytest.MonkeyPatch) -> None:
    took = iter([0.0132] * 4 + [0.0066] * 3 + [0.05] * 3)
    monkeypatch.setattr(cores, "_work", lambda: next(took))
    monkeypatch.setattr(cores, "_APART_S", 0)
    assert cores.pace() == 0.5, "the median: neighbours take and give back within a second"


def test_none_is_faster_than_the_one_that_was_measured(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(cores, "_work", lambda: 0.001)
    monkeypatch.setattr(cores, "_APART_S", 0)
    assert cores.pace() == 1


def test_work_takes_time() -> None:
    assert 0 < cores.pace() <= 1


def test_what_the_cores_did_and_what_a_hypervisor_took(tmp_path: Path) -> None:
    stat = tmp_path / "stat"
    stat.write_text("cpu  100 200 300 400 500 600 700 850 9 10\ncpu0 1 2 3 4 5 6 7 400 9 10\n")
    assert cores.times(stat) == cores.Times(busy=19, idle=9, stolen=8.5)
