from __future__ import annotations

from fournines.drills.core_usage import Reading, Step, between, notes
from fournines.drills.cores import Times

CALM = {"c1/keystone": 0.3, "c2/keystone": 0.3, "c1/mariadb": 0.7, "outside": 0.2}


def steps(number: int, busy: dict[str, float], stolen: float = 0) -> list[Step]:
    """Two-second steps on two cores."""
    return [Step(time=0, seconds=2, pace=1, idle=2 - stolen - sum(busy.values()), stolen=stolen, busy=busy)] * number


def test_shares_are_disjoint_and_sum_to_the_cores() -> None:
    before = Reading(10, Times(100, 50, 1), {"c1": 20, "c1/keystone": 5, "c1/mariadb": 9, "sparing": 3, "bmc": 1})
    now = Reading(12, Times(103, 50.8, 1.2), {"c1": 22, "c1/keystone": 6, "c1/mariadb": 9.4, "sparing": 3.2, "bmc": 1})
    line = between(before, now, 0.456).as_json()
    busy = {"c1/keystone": 0.5, "outside": 0.4, "c1/other": 0.3, "c1/mariadb": 0.2, "sparing": 0.1}
    assert line == {"time": 12, "seconds": 2, "pace": 0.46, "idle": 0.4, "stolen": 0.1, "busy": busy}
    assert [*line["busy"]] == [*busy], "the largest first"


def test_a_restarted_counter_counts_from_zero() -> None:
    before = Reading(0, Times(0, 0, 0), {"c1": 500, "c1/keystone": 300, "c1/ended": 7, "c10": 9})
    now = Reading(1, Times(1.75, 0.25, 0), {"c1": 501, "c1/keystone": 0.75, "c10": 0.5, "c10/keystone": 0.5})
    busy = {"c1/keystone": 0.75, "c1/other": 0.25, "c10/keystone": 0.5, "c10/other": 0, "outside": 0.25}
    assert between(before, now, 1).busy == busy


def test_the_note_lists_the_largest_increases() -> None:
    full = CALM | {"c1/keystone": 0.45, "c2/keystone": 0.45, "s1/other": 0.15, "c1/mariadb": 0.72}
    (note,) = notes(steps(10, CALM) + steps(6, full))
    assert "12 s: keystone +0.30, s1/other +0.15 of" in note


def test_steal_time_is_not_blamed_on_a_unit() -> None:
    (note,) = notes(steps(10, CALM) + steps(5, CALM, stolen=0.5))
    assert "10 s" in note
    assert "+" not in note, "no consumer is listed"


def test_constant_saturation_lists_the_largest_consumers() -> None:
    (note,) = notes(steps(5, CALM | {"outside": 0.68}))
    assert "mariadb +0.70, outside +0.68, keystone +0.60 of" in note


def test_brief_saturation_and_low_priority_work_get_no_note() -> None:
    assert not [*notes(steps(10, CALM) + steps(4, CALM | {"outside": 0.7}))]
    assert not [*notes(steps(10, CALM) + steps(10, CALM | {"sparing": 0.5}))]
    assert not [*notes([])]
