"""A drill's report, and the conditions that void it."""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import replace
from typing import Any

import pytest

from fournines.clients.prober.samples import Noise, Sample
from fournines.clients.probes import catalogue as probes
from fournines.drills.audits import Verdict
from fournines.drills.bounds import Part, floor
from fournines.drills.outages import Bounds
from fournines.drills.report import Marks, ProbeReport, Report, probe_report, void_reasons
from fournines.model.timers import LAB

MARKS = Marks(inject=110.0, injected=110.3, heal=140.0, end=160.0)
TOKEN = probes()["token"]
EVERYTHING: frozenset[Part] = frozenset({"vip", "writer", "member"})


def samples(*bad: tuple[float, float]) -> list[Sample]:
    """Token every 0.25 s from 100 to 160, bad where the start is in [from, to)."""
    found: list[Sample] = []
    for seq in range(240):
        start = 100 + seq * 0.25
        down = any(begin <= start < end for begin, end in bad)
        end = start + (2.0 if down else 0.05)
        error = "deadline" if down else None
        found.append(
            Sample(probe="token", seq=seq, intended=start, start=start + 0.001, end=end, ok=not down, error=error)
        )
    return found


def judge(taken: Sequence[Sample]) -> ProbeReport:
    return probe_report(TOKEN, taken, MARKS, {"D"}, LAB, EVERYTHING, 0.25)


def reasons_for(taken: Sequence[Sample], **changed: Any) -> list[str]:
    noise = Noise.of(taken, **changed)
    return void_reasons([judge(taken)], taken, noise, 1.0, MARKS, {"token": floor(LAB, EVERYTHING, TOKEN)})


def test_a_power_loss() -> None:
    probe = judge(samples((110, 114.5)))
    assert (probe.requests, probe.errors, probe.slow) == (240, 18, 18)
    assert (probe.outage.lower_s, probe.outage.upper_s) == (4.25, pytest.approx(4.55))
    assert probe.budget_s == 15
    assert probe.request_s == pytest.approx(0.05)
    assert probe.bound_s == pytest.approx(LAB.vip_failover() + LAB.connect + 0.05)
    assert probe.budget_kept is True
    assert probe.bound_held is True
    assert probe.phases["baseline"].outages == probe.phases["failback"].outages == 0
    assert reasons_for(samples((110, 114.5))) == []


def test_the_worst_outage_is_charged_and_phases_are_separate() -> None:
    probe = judge(samples((110, 114.5), (117, 117.5), (141, 147)))
    assert len(probe.outages) == 3
    assert probe.outage == probe.phases["failback"].outage
    assert probe.outage.lower_s == 5.75
    assert probe.phases["fault"].outages == 2
    assert probe.phases["fault"].union.lower_s == 4.5
    assert probe.phases["fault"].outage.lower_s == 4.25


def test_errors_before_the_final_baseline_are_ignored() -> None:
    marks = replace(MARKS, since=104.1)
    probe = probe_report(TOKEN, samples((101, 102), (110, 114.5)), marks, {"D"}, LAB, EVERYTHING, 0.25)
    assert probe.outage == judge(samples((110, 114.5))).outage
    assert probe.errors == 18


def test_violated_bounds_and_budgets() -> None:
    long = judge(samples((110, 128)))
    assert long.budget_kept is False
    assert long.bound_held is False
    assert judge(samples((110, 116))).bound_held is None, "inconclusive within the probe's resolution"
    never = judge(samples((110, 200)))
    assert never.outage.upper_s is None
    assert never.budget_kept is False, "its lower bound already exceeds the budget"
    assert never.bound_held is False


def test_an_exceeded_budget_outranks_a_later_unknown_outage() -> None:
    found = judge(samples((110, 128), (159.5, 200)))
    assert found.outage.upper_s is None, "unknown is charged"
    assert found.budget_kept is False
    assert judge(samples((110, 114.5), (159.5, 200))).budget_kept is None


@pytest.mark.parametrize(
    ("first", "met"),
    [(100.0, True), (80.0, False), (35.0, True)],
    ids=["in flight at the fault", "between two requests", "started during the failover"],
)
def test_an_infrequent_probe_must_overlap_the_failover(first: float, met: bool) -> None:
    """A guest every 80 s, which takes 27 s."""
    taken = [
        Sample(probe="create-to-answer", seq=seq, intended=at, start=at, end=at + 27, ok=True)
        for seq, at in enumerate((first, first + 80, first + 160))
    ]
    create = probes()["create-to-answer"]
    found = probe_report(create, taken, MARKS, {"D"}, LAB, EVERYTHING, 80)
    assert (found.met, found.budget_kept, found.reason) == (met, None, "resolution" if met else "not-sampled")
    untouched = probe_report(create, taken, MARKS, {"D"}, LAB, (), 80)
    assert untouched.met, "there was no failover"


def test_a_response_before_the_floor_voids_the_run() -> None:
    (reason,) = reasons_for(samples((110, 111)))
    assert f"at least {floor(LAB, EVERYTHING, TOKEN):.2f}" in reason
    assert len(reasons_for(samples())) == 1, "no outage at all, although the VIP holder lost power"
    in_flight = samples((110, 114.5))
    in_flight[41] = replace(in_flight[41], end=110.5, ok=True, error=None)
    assert reasons_for(in_flight) == [], "a deaf host may answer requests that it already had"


def test_a_prober_stall_voids_the_run() -> None:
    good = samples((110, 114.5))
    assert reasons_for(good, stalls=((120.0, 0.3),)) == []
    (reason,) = reasons_for(good, stalls=((120.0, 1.3),))
    assert "1.30 s" in reason
    late = [
        Sample(probe="token", seq=one.seq, intended=one.intended, start=one.intended + 0.6, end=one.end, ok=one.ok)
        for one in good
    ]
    assert any("0.60 s" in reason for reason in reasons_for(late))


def test_missing_samples_void_the_run() -> None:
    good = samples((110, 114.5))
    assert reasons_for(good[:100] + good[101:]) == ["token: samples are missing"]
    assert any(reason.startswith("token: no requests") for reason in reasons_for([]))


def report(void: tuple[str, ...] = (), verdict: Any = "ok") -> Report:
    return Report(
        letter="D",
        drill="power-loss",
        target="vip",
        hosts=("c1",),
        fidelity="container",
        connections="kept",
        probes=(judge(samples((110, 114.5), (141, 200))),),
        audits=(Verdict("one-vip-holder", verdict, "c2 [10.0.0.10] carries it"),),
        noise=Noise.of(samples()),
        void=void,
        notes=("a note",),
        marks=MARKS,
        t0=100.0,
        results="/somewhere",
    )


def test_exit_codes() -> None:
    assert report().exit_code == 0
    assert report(verdict="fail").exit_code == 1
    assert report(verdict="unknown").exit_code == 1
    assert report(void=("late",)).exit_code == 7


def test_json_and_text() -> None:
    data = report().as_json()
    (probe,) = data["probes"]
    assert probe["outage"] == {"lower_s": 18.75, "upper_s": None}
    assert probe["outages"][0] == {
        "lower_s": 4.25, "upper_s": 4.55, "first_bad": 10.0, "last_bad": 14.25, "bad": 18, "slow": 18
    }  # fmt: skip
    assert data["times"] == {"since_s": 0, "inject_s": 10.0, "injected_s": 10.3, "heal_s": 40.0, "end_s": 60.0}
    assert data["connections"] == "kept"
    text = report(void=("the prober was late",)).text()
    for words in (
        "4.25-4.55   18.75-?",
        "VOID: the prober was late",
        "c2 [10.0.0.10] carries it",
        "note: a note",
        "more than one outage: token 2",
        "deadline: token",
        " kept connections, ",
    ):
        assert words in text
    assert max(map(len, text.splitlines())) <= 80
    assert "\x1b" not in text


def test_the_text_fits_80_columns_in_the_worst_case() -> None:
    """Longest names, four digits, minutes of outage; every probe with errors."""
    taken = samples((110, 135.5), (141, 155.25))
    long = Bounds(571.254, 573.381)
    reports = tuple(
        probe_report(probe, [replace(one, probe=probe.name) for one in taken], MARKS, {"D"}, LAB, EVERYTHING, 0.25)
        for probe in probes().values()
    )
    worst = tuple(
        replace(
            each,
            requests=9999,
            errors=9999,
            failover=long,
            failback=long,
            budget_s=572,
            interval_s=80,
            bound_s=123.4,
        )
        for each in reports
    )
    text = replace(report(), probes=worst).text()
    lines = text.splitlines()
    assert max(map(len, lines)) <= 80
    cells = ["571.3-573.4", "571.3-573.4", "2.00", "80.00", "572", "123.4", "inconclusive"]
    rows = lines[3 : 3 + len(reports)]
    assert [row.split()[0] for row in rows] == list(probes())
    assert all(row.split()[1:] == cells for row in rows), "on one line, and nothing cut off"
    wide = replace(report(), probes=worst).text(106).splitlines()
    assert wide[3].split()[1:] == ["9999", "9999", *cells]


def test_bounds_as_json() -> None:
    assert Bounds(1.23456, 2.0).as_json() == {"lower_s": 1.235, "upper_s": 2.0}
    assert Bounds(1, None).as_json() == {"lower_s": 1, "upper_s": None}
