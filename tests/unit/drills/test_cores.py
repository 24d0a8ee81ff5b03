from __future__ import annotations

from pathlib import Path

import pytest

from fournines.drills import cores


def test_twice_the_time_is_half_the_speed(monkeypatch: pytest.MonkeyPatch) -> None:
    took = iter([0.0132] * 4 + [0.0066] * 3 + [0.05] * 3)
    monkeypatch.setattr(cores, "_work", lambda: next(took))
    monkeypatch.setattr(cores, "_APART_S", 0)
    assert cores.pace() == 0.5, "the median: contention changes within a second"


def test_speed_is_capped_at_the_reference(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(cores, "_work", lambda: 0.001)
    monkeypatch.setattr(cores, "_APART_S", 0)
    assert cores.pace() == 1


def test_the_real_benchmark_gives_a_valid_speed() -> None:
    assert 0 < cores.pace() <= 1


def test_times_parses_proc_stat(tmp_path: Path) -> None:
    stat = tmp_path / "stat"
    stat.write_text("cpu  100 200 300 400 500 600 700 850 9 10\ncpu0 1 2 3 4 5 6 7 400 9 10\n")
    assert cores.times(stat) == cores.Times(busy=19, idle=9, stolen=8.5)
