"""Verdicts: failed audits override durations, unknown overrides good, and nothing unobserved is claimed."""

from __future__ import annotations

import itertools
from collections.abc import Callable, Sequence
from dataclasses import replace
from pathlib import Path

import pytest
from evidence_folders import GOOD, TITLES, FakeDrill, write_campaign
from hypothesis import given
from hypothesis import strategies as st

from fournines.clients.probes import catalogue
from fournines.drills.audits import Verdict
from fournines.drills.evidence import read
from fournines.model.budgets import CLASSES
from fournines.report.classes import ascending, percentile
from fournines.report.document import Document, document
from fournines.report.forecast import Point
from fournines.report.page import page

Of = Callable[..., Document]

QUICK = FakeDrill(down={"token": [(0.0, 4.5)]})
SLOW = FakeDrill(down={"token": [(0.0, 18.0)]})
OPEN_ENDED = FakeDrill(down={"write": [(36.0, 100.0)]})
GONE = FakeDrill(down={"write": [(0.0, 100.0)]})
VOID = FakeDrill(down={"token": [(0.0, 18.0)]}, void=("the prober stalled for 2.00 s (limit 1 s)",))
LOST = FakeDrill(audits=(*GOOD, Verdict("acknowledged-blocks", "fail", "3 blocks are gone")))
INCONCLUSIVE = FakeDrill(audits=(*GOOD, Verdict("recovered", "unknown", "c2 is unreachable")))
NULL = FakeDrill(fault="null", target="none", hosts=(), down={"token": [(1.0, 1.5)]})


@pytest.fixture
def of(tmp_path: Path) -> Of:
    numbers = itertools.count()

    def build(*drills: FakeDrill | str) -> Document:
        return document(read(write_campaign(tmp_path / str(next(numbers)), drills)))

    return build


def test_good(of: Of) -> None:
    found = of(QUICK, QUICK, NULL)
    assert found.headline.tone == "good"
    assert "(6 audits in 3 drills)" in found.headline.sentences[0]
    assert "2 faults were injected while 3 services" in found.headline.sentences[1]
    token = next(each for each in found.services if each.name == "token")
    assert (token.state, token.kept, token.drills, token.worst_drill) == ("kept", 2, 2, 1)
    assert token.worst.lower_s == pytest.approx(4.0)


def test_a_service_without_a_probe_is_not_measured(of: Of) -> None:
    s3 = next(each for each in of(QUICK).services if each.name == "s3")
    assert (s3.state, s3.drills) == ("unmeasured", 0)


def test_over_budget(of: Of) -> None:
    found = of(QUICK, SLOW)
    assert found.headline.tone == "bad"
    assert "1 of 3 services over budget" in found.headline.title
    assert any(f"{TITLES['token']} (1 of 2)" in text for text in found.headline.sentences)


def test_an_open_ended_outage_is_unknown_not_within_budget(of: Of) -> None:
    found = of(QUICK, OPEN_ENDED)
    assert found.headline.tone == "unsure"
    write = next(each for each in found.services if each.name == "api-write")
    assert (write.state, write.unknown, write.kept, write.worst.upper_s) == ("unknown", 1, 1, None)
    (row,) = (each for each in found.classes[0].probes if each.name == "write")
    assert (row.worst, row.p95, row.seen) == (None, None, 1)


def test_an_open_ended_outage_longer_than_the_budget_is_over_budget(of: Of) -> None:
    write = next(each for each in of(QUICK, GONE).services if each.name == "api-write")
    assert (write.state, write.over, write.unknown, write.worst.upper_s) == ("over", 1, 0, None)


def test_a_later_open_ended_outage_does_not_hide_one_over_budget(of: Of) -> None:
    found = of(FakeDrill(down={"token": [(0.0, 18.0), (39.5, 100.0)]}))
    token = next(each for each in found.services if each.name == "token")
    assert (token.state, found.evidence.drills[0].status) == ("over", "over")


def test_a_probe_without_a_request_during_the_failover_is_not_measured(of: Of) -> None:
    """The attach probe runs every 35 s: before the fault, and long after the failover."""
    found = of(FakeDrill(probes=("token", "attach")))
    assert [each.probes for each in found.services if each.probes] == [("token",)]
    assert [probe.name for probe in found.classes[0].probes] == ["token"]
    assert {point.probe for point in found.calibration.points} == {"token"}
    assert "not probed" in page(found)


def test_listing_stacks_is_a_separate_service_from_creating_a_guest(of: Of) -> None:
    """The two share a column of budgets, since both use the message bus."""
    found = of(FakeDrill(probes=("token", "stack-read"), down={"stack-read": [(0.0, 4.5)]}))
    probed = {each.title: each.probes for each in found.services if each.probes}
    assert probed == {TITLES["token"]: ("token",), catalogue()["stack-read"].title: ("stack-read",)}


def test_void_drills_are_shown_and_not_counted(of: Of) -> None:
    found = of(QUICK, VOID)
    assert [drill.status for drill in found.evidence.drills] == ["kept", "void"]
    assert (found.headline.tone, found.classes[0].drills) == ("good", 1)
    assert {point.drill for point in found.calibration.points} == {1}
    assert "No valid" in of(VOID).headline.title


def test_a_failed_audit_overrides_everything_even_in_a_void_drill(of: Of) -> None:
    for drills in ((QUICK, LOST), (QUICK, FakeDrill(audits=LOST.audits, void=("late",)))):
        found = of(*drills)
        assert found.violated
        assert found.headline.title.startswith("Not safe")
        assert "drill 2: acknowledged-blocks" in found.headline.sentences[0]
        assert found.checks[0].details == ((2, "fail", "3 blocks are gone"),)


def test_an_inconclusive_audit_makes_the_drill_unknown(of: Of) -> None:
    found = of(QUICK, INCONCLUSIVE)
    assert (found.headline.tone, found.violated) == ("unsure", False)
    assert found.evidence.drills[1].status == "unknown"


def test_unfinished_drills_prevent_a_good_verdict(of: Of) -> None:
    found = of(QUICK, "the baseline is not clean", "killed")
    assert (found.headline.tone, "unknown" in found.headline.title) == ("unsure", True)
    assert "(2 audits in 1 drill)" in found.headline.sentences[0]
    assert any("drills 2 and 3 did not finish" in text for text in found.headline.sentences)


def test_a_service_without_a_budget_is_not_within_budget(of: Of) -> None:
    blocks = FakeDrill(fault="two-storage-hosts", target="storage:2", hosts=("s1", "s2"), probes=("block-read",))
    found = of(blocks)
    assert {each.state for each in found.services if each.probes} == {"unlimited"}
    assert (found.headline.tone, "no budget" in found.headline.title) == ("unsure", True)
    mixed = of(blocks, QUICK).headline
    assert (mixed.tone, "with a budget" in mixed.title) == ("good", True)


def test_the_null_drill_counts_for_no_service(of: Of) -> None:
    found = of(NULL)
    assert found.classes[0].letter == "-"
    assert "No valid" in found.headline.title


@pytest.mark.parametrize("fault", ["standby", "dns-gone", "fence-device-dead"])
def test_an_outage_in_a_class_n_fault_is_not_noise(of: Of, fault: str) -> None:
    found = of(QUICK, NULL, FakeDrill(fault=fault, down={"token": [(0.0, 6.0)]}))
    assert "1 of 3 services over budget" in found.headline.title
    token = next(each for each in found.services if each.name == "token")
    assert (token.over, token.drills, token.worst_drill) == (1, 2, 3)
    assert [(each.title, each.faults) for each in found.classes[1:]] == [
        (CLASSES["N"], ((fault, 1),)),
        (CLASSES["-"], (("null", 1),)),
    ]


@pytest.mark.parametrize(
    ("measured", "held"),
    [((1, 6), True), ((1, 6.1), None), ((5.9, None), None), ((6.1, 7), False), ((6.1, None), False)],
)
def test_a_prediction_holds_fails_or_is_inconclusive(measured: tuple[float, float | None], held: bool | None) -> None:
    assert Point(1, "token", 6.0, *measured).held is held


def test_predictions_against_measurements(of: Of) -> None:
    found = of(QUICK, SLOW, OPEN_ENDED).calibration
    assert (found.count(True), found.count(False), found.count(None)) == (8, 1, 0)
    assert found.ratio is not None


def test_limitations_name_what_was_not_tested(of: Of) -> None:
    text = "; ".join(each.what for each in of(QUICK).weak)
    assert f"Not measured: {TITLES['s3']}" in text
    assert "Few drills of a kind: power-loss 1" in text
    assert "containers" in text


def test_a_probe_interval_longer_than_the_budget_is_a_limitation(of: Of) -> None:
    """On slow cores the token probe may run only every 5 s, which cannot verify a budget of 0 or 1 s."""

    def limitations(*drills: FakeDrill) -> list[str]:
        return [f"{each.what}. {each.why}" for each in of(*drills).weak if "Inconclusive" in each.what]

    unnoticed = FakeDrill(fault="dns-gone", probes=("token", "read", "dashboard"), down={"read": [(0.0, 4.0)]})
    (weak,) = limitations(QUICK, unnoticed)
    assert weak.endswith("2 probes: dashboard, token."), "not the probe that was over budget"
    quiet = of(replace(unnoticed, down={}))
    assert (quiet.headline.tone, quiet.evidence.drills[0].status) == ("unsure", "unknown")
    assert limitations(QUICK, NULL, replace(unnoticed, void=("samples are missing",))) == []
    assert "up to 2 s" in " ".join(of(QUICK, unnoticed).headline.sentences)


@pytest.mark.parametrize(
    "drills", [(), ("killed",), (QUICK,), (SLOW, VOID), (LOST, OPEN_ENDED), (INCONCLUSIVE, "gone", NULL)]
)
def test_the_headline_claims_no_proof(of: Of, drills: Sequence[FakeDrill | str]) -> None:
    found = of(*drills)
    text = " ".join((found.headline.title, *found.headline.sentences)).lower()
    assert "prove" not in text
    assert "guarantee" not in text


@given(st.lists(st.one_of(st.none(), st.floats(0, 1e4)), min_size=1), st.floats(0.01, 1))
def test_a_percentile_is_a_measured_value_and_unknown_sorts_last(values: list[float | None], part: float) -> None:
    order = ascending(values)
    found = percentile(order, part)
    assert found in values
    known = [value for value in values if value is not None]
    if found is None:
        assert len(known) < part * len(values), "enough values are known for this percentile"
    else:
        assert sum(value <= found for value in known) >= part * len(values) - 1e-9
        assert len(known) >= part * len(values) - 1e-9
