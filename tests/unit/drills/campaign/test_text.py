from __future__ import annotations

from dataclasses import replace
from typing import Any

import pytest
from campaigns import report
from hypothesis import given, settings
from hypothesis import strategies as st

from fournines.drills.campaign.outcome import Outcome, of_error, of_report
from fournines.drills.campaign.run import Ending
from fournines.drills.campaign.tally import tallies
from fournines.drills.campaign.text import heading, line, summary, table
from fournines.drills.evidence.files import ErrorFile, ImpossibleFile, PlanFile, ReportFile
from fournines.drills.faults import catalogue


def plan(number: int, fault: str, target: str) -> PlanFile:
    return PlanFile(number=number, fault=fault, letter="D", target=target, at="2026-11-22T04:50:00Z")


def outcome(number: int = 1, fault: str = "power-loss", target: str = "vip", **changed: Any) -> Outcome:
    return of_report(plan(number, fault, target), ReportFile.model_validate(report(**changed)), 131.4)


def test_one_line_for_each_drill() -> None:
    text = line(outcome(12, upper=7.8))
    assert " ".join(text.split()) == "12 ok 131s power-loss vip token 7.80/15 2/2"
    assert len(text) == len(heading()) == 80
    bad = line(outcome(void="the prober stalled for 2.00 s (limit 1 s)")).splitlines()
    assert bad[0].startswith("   1 void")
    assert bad[1] == "     the prober stalled for 2.00 s (limit 1 s)"
    assert "?/-" in line(outcome(upper=None, budget=None))
    failed = of_error(plan(3, "null", "none"), ErrorFile(kind="DrillError", message="x"), 1)
    assert line(failed).splitlines()[1].strip() == "DrillError: x"


def test_an_integer_budget_is_printed_as_recorded() -> None:
    assert repr(outcome(budget=15).as_json()["worst"]["budget_s"]) == "15"


def test_a_short_outage_over_budget_is_shown_beside_a_longer_one_within_budget() -> None:
    text = line(replace(outcome(upper=7.8), over=("read", "image-write"))).splitlines()
    assert "7.80/15" in text[0]
    assert text[1:] == ["     over budget: read, image-write"]


@pytest.mark.parametrize("fault", sorted(catalogue()))
def test_everything_fits_80_columns(fault: str) -> None:
    many = [outcome(number, fault, "c1", upper=each) for number, each in enumerate((3.0, 99.25, 1234.5, None), 1000)]
    assert all(len(row) <= 80 for each in many for row in line(each).splitlines())
    skipped = [ImpossibleFile(fault=fault, targets=("c1", "c2"), why="nines cannot cut the links of c1 " * 3)]
    text = summary(many, skipped, Ending("stopped", "3 consecutive drills were inconclusive " * 4), "evidence")
    assert all(len(row) <= 80 for row in text.splitlines()), text
    assert fault in text
    assert "nines prove --resume" in text


@settings(max_examples=50)
@given(st.lists(st.floats(0, 500, allow_nan=False).map(lambda x: round(x, 3)), min_size=1, max_size=60))
def test_p95_is_the_nearest_rank(lengths: list[float]) -> None:
    (tally,) = tallies([outcome(number, upper=each) for number, each in enumerate(lengths, 1)])
    assert tally.worst
    assert tally.worst.upper_s == max(lengths)
    assert tally.p95_s is not None
    assert sum(each <= tally.p95_s for each in lengths) >= 0.95 * len(lengths)
    assert sum(each < tally.p95_s for each in lengths) < 0.95 * len(lengths)
    assert tally.over == sum(each > 15 for each in lengths)


def test_void_measurements_are_excluded_from_statistics() -> None:
    outcomes = [outcome(1, upper=3.0), outcome(2, upper=99.0, void="late"), outcome(3, fault="null", upper=0.0)]
    null, power = tallies(outcomes)
    assert (null.fault, null.runs) == ("null", 1)
    assert (power.runs, dict(power.results), power.over) == (2, {"ok": 1, "void": 1}, 0)
    assert power.worst
    assert power.worst.upper_s == power.p95_s == 3.0


def test_an_open_ended_outage_is_the_worst() -> None:
    (tally,) = tallies([outcome(1, upper=3.0), outcome(2, upper=None)])
    assert tally.worst
    assert (tally.worst.upper_s, tally.p95_s) == (None, None)


def test_a_violation_overrides_other_results() -> None:
    assert outcome(verdict="fail", void="late").result == "fail"
    assert outcome(verdict="unknown", void="late").result == "void"
    assert outcome(verdict="unknown").result == "unknown"


def test_each_skipped_fault_is_listed_once() -> None:
    why = "memcached.service has no file that a typo would break"
    skipped = [
        *(ImpossibleFile(fault="bad-configuration", targets=(f"memcached:c{n}",), why=why) for n in (1, 2, 3)),
        ImpossibleFile(fault="instance-kill", targets=(), why="the cloud has no nova-compute"),
    ]
    text = summary([outcome()], skipped, Ending("done", "drill count reached"), "evidence").split("skipped: ")[1:]
    first, second = (" ".join(each.split()) for each in text)
    assert first.startswith(f"bad-configuration on memcached:c1: {why}; 2 more")
    assert "campaign.json" in first
    assert second.startswith("instance-kill: the cloud has no nova-compute 1 drills; drill count reached")


def test_the_table_truncates_nothing() -> None:
    """With a long fault name and a column for each result."""
    every = [
        *(outcome(number, fault="bad-configuration nova-scheduler") for number in range(1, 5)),
        outcome(5, verdict="fail"),
        outcome(6, verdict="unknown"),
        outcome(7, void="late"),
    ]
    text = table(every)
    assert "\u2026" not in text
    assert all(len(row) <= 80 for row in text.splitlines())
    (head, *_) = text.splitlines()
    assert head.split() == ["fault", "runs", "ok", "fail", "void", "unknown", "worst", "s", "p95", "s", "budget"]
    assert table([outcome()]).splitlines()[0].split() == ["fault", "runs", "ok", "worst", "s", "p95", "s", "budget"]


def test_a_drill_over_budget_is_not_counted_as_ok() -> None:
    head, row = table([outcome(1), outcome(2, upper=20), outcome(3, upper=20)]).splitlines()
    assert (head.split()[1:4], row.split()[1:4]) == (["runs", "ok", "over"], ["3", "1", "2"])
