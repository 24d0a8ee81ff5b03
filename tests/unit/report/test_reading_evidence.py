"""Reading an evidence folder, including missing and broken files."""

from __future__ import annotations

import json
import shutil
from collections.abc import Callable
from pathlib import Path

import pytest
from evidence_folders import FakeDrill, marks, write_campaign, write_drill, write_lines
from hypothesis import HealthCheck, given, settings
from hypothesis import strategies as st

from fournines.drills.evidence import Drill, Measured, read
from fournines.errors import NinesError
from fournines.report.document import document
from fournines.report.page import page

WITH_OUTAGES = FakeDrill(down={"token": [(0.0, 4.5)], "read": [(0.0, 3.0), (21.0, 22.0)]})


def measured(drill: Drill) -> Measured:
    assert drill.measured is not None
    return drill.measured


def test_recomputed_outages_match_the_drills_report(tmp_path: Path) -> None:
    report = write_drill(tmp_path, WITH_OUTAGES)
    (drill,) = read(tmp_path).drills
    found = measured(drill)
    assert found.differs == ()
    for ours, theirs in zip(found.probes, report.probes, strict=True):
        assert ours.outage.lower_s == pytest.approx(theirs.outage.lower_s)
        assert ours.outage.upper_s == pytest.approx(theirs.outage.upper_s)
        assert (ours.requests, ours.errors, ours.slow) == (
            theirs.requests,
            theirs.errors,
            theirs.slow,
        )
        assert ours.budget_kept == theirs.budget_kept
        assert {name: phase.outages for name, phase in ours.phases.items()} == {
            name: phase.outages for name, phase in theirs.phases.items()
        }
    token = found.probes[0].outages[0]
    assert token.first_bad == pytest.approx(0.0), "counted from the fault"
    assert found.heal_s == pytest.approx(marks(WITH_OUTAGES).heal - marks(WITH_OUTAGES).inject)
    assert found.healthy_s == pytest.approx(29.0)


def test_a_mismatch_with_report_json_is_reported(tmp_path: Path) -> None:
    write_drill(tmp_path, WITH_OUTAGES)
    file = tmp_path / "report.json"
    data = json.loads(file.read_text())
    data["probes"][0]["outage"] = {"lower_s": 0.0, "upper_s": 0.0}
    file.write_text(json.dumps(data))
    (drill,) = read(tmp_path).drills
    (text,) = measured(drill).differs
    assert text.startswith("token: 4.00")
    assert measured(drill).probes[0].outage.lower_s == pytest.approx(4.0), "the samples take precedence"


def test_a_single_drill_has_its_class_and_forecasts(tmp_path: Path) -> None:
    write_drill(tmp_path, WITH_OUTAGES)
    evidence = read(tmp_path)
    (drill,) = evidence.drills
    assert evidence.campaign is None
    assert (drill.letter, drill.at[:10], drill.columns["read"]) == ("D", "2026-11-22", "read")
    assert set(drill.forecasts) == {"token", "read", "write"}


def test_evidence_from_before_class_n_is_not_noise(tmp_path: Path) -> None:
    write_drill(tmp_path, FakeDrill(fault="standby"))
    file = tmp_path / "report.json"
    file.write_text(json.dumps(json.loads(file.read_text()) | {"letter": "-"}))
    (drill,) = read(tmp_path).drills
    assert (drill.letter, drill.null) == ("N", False)


def test_connection_modes(tmp_path: Path) -> None:
    kept = FakeDrill(connections="kept")
    write_drill(tmp_path / "one", kept)
    assert read(tmp_path / "one").connections == ("kept",)
    assert read(write_campaign(tmp_path / "begun", [], connections="kept")).connections == ("kept",)
    older = write_campaign(tmp_path / "older", [WITH_OUTAGES])
    file = older / "drills/0001-power-loss/report.json"
    data = json.loads(file.read_text())
    del data["connections"]
    file.write_text(json.dumps(data))
    assert read(older).connections == ("fresh",), "versions that did not record the mode had only this one"
    both = read(write_campaign(tmp_path / "both", [WITH_OUTAGES, kept]))
    assert both.connections == ("fresh", "kept")
    assert any("connection modes" in each.what for each in document(both).weak)
    assert "<dd>fresh and kept</dd>" in page(document(both))


def test_unfinished_drills_are_listed_with_their_error_or_last_step(tmp_path: Path) -> None:
    write_campaign(tmp_path, [WITH_OUTAGES, "not healthy after 180 s", "", WITH_OUTAGES])
    folder = tmp_path / "drills/0003-power-loss"
    write_lines(folder / "faults.jsonl", [{"time": 1.0, "utc": "2026-11-22T04:50:08Z", "what": "inject"}])
    with (folder / "faults.jsonl").open("a") as file:
        file.write('{"time": 2.0, "wh')
    drills = read(tmp_path).drills
    assert [drill.status for drill in drills] == ["kept", "unfinished", "unfinished", "kept"]
    assert drills[1].why == "not healthy after 180 s"
    assert drills[2].why.endswith("inject")


@pytest.mark.parametrize(
    ("name", "text", "code", "fragment"),
    [
        ("report.json", "{", "EVIDENCE-CORRUPT", "drills/0001-power-loss/report.json: "),
        ("report.json", '{"drill": 5}', "EVIDENCE-INVALID", "report.json: drill: "),
        ("plan.json", "[]", "EVIDENCE-INVALID", "plan.json: "),
        ("samples.jsonl", '{"probe": "token"}\n', "EVIDENCE-INVALID", "samples.jsonl: "),
        (
            "samples.jsonl",
            '{"probe":"token","seq":0,"intended":NaN,"start":1,"end":1,"ok":true}\n',
            "EVIDENCE-INVALID",
            "not finite",
        ),
        ("samples.jsonl", None, "EVIDENCE-INCOMPLETE", "samples.jsonl"),
        ("faults.jsonl", "\x00\n", "EVIDENCE-CORRUPT", "faults.jsonl, line 1: "),
    ],
)
def test_a_broken_drill_is_listed_and_the_others_count(
    tmp_path: Path, name: str, text: str | None, code: str, fragment: str
) -> None:
    write_campaign(tmp_path, [WITH_OUTAGES, WITH_OUTAGES])
    file = tmp_path / "drills/0001-power-loss" / name
    file.unlink()
    if text is not None:
        file.write_text(text)
    broken, good = read(tmp_path).drills
    assert (broken.status, good.status) == ("broken", "kept")
    assert (broken.error_code, good.error_code) == (code, "")
    assert fragment in broken.why
    assert str(tmp_path) not in broken.why
    assert broken.fault == "power-loss"


def nothing(root: Path) -> object:
    return None


def drills_alone(root: Path) -> object:
    return (root / "drills").mkdir(parents=True)


def wrong_campaign(root: Path) -> object:
    return write_campaign(root, [], sla="many")


@pytest.mark.parametrize(
    ("make", "code", "fragment"),
    [
        (nothing, "EVIDENCE-NOT-FOUND", "no such folder"),
        (Path.mkdir, "EVIDENCE-NOT-FOUND", "no evidence"),
        (Path.touch, "EVIDENCE-NOT-FOUND", "not a folder"),
        (drills_alone, "EVIDENCE-INCOMPLETE", "campaign.json"),
        (wrong_campaign, "EVIDENCE-INVALID", "campaign.json: sla: "),
    ],
)
def test_unusable_folders(tmp_path: Path, make: Callable[[Path], object], code: str, fragment: str) -> None:
    root = tmp_path / "evidence"
    make(root)
    with pytest.raises(NinesError) as error:
        read(root)
    assert error.value.code == code
    assert fragment in error.value.message
    assert str(root) in error.value.message
    assert error.value.remedy


def test_a_new_campaign_has_no_drills(tmp_path: Path) -> None:
    assert read(write_campaign(tmp_path, [])).drills == ()


def test_the_digest_depends_on_contents_not_on_location(tmp_path: Path) -> None:
    first = write_campaign(tmp_path / "first", [WITH_OUTAGES])
    shutil.copytree(first, tmp_path / "second")
    assert read(first).digest == read(tmp_path / "second").digest
    (tmp_path / "second/drills/0001-power-loss/samples.jsonl").write_text("")
    assert read(first).digest != read(tmp_path / "second").digest


@settings(max_examples=15, suppress_health_check=[HealthCheck.function_scoped_fixture, HealthCheck.too_slow])
@given(st.lists(st.tuples(st.floats(0, 30), st.floats(0.25, 8)), max_size=4), st.sampled_from(["token", "write"]))
def test_any_outage_is_recomputed_as_the_drill_reported_it(
    tmp_path: Path, spans: list[tuple[float, float]], name: str
) -> None:
    shutil.rmtree(tmp_path)
    write_drill(tmp_path, FakeDrill(probes=(name,), down={name: [(low, low + long) for low, long in spans]}))
    (drill,) = read(tmp_path).drills
    assert measured(drill).differs == ()
    for outage in measured(drill).probes[0].outages:
        assert -8.0 <= outage.first_bad <= outage.last_bad <= 40.0
