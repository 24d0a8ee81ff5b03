"""Observations derived from evidence folders."""

from __future__ import annotations

import json
from pathlib import Path
from typing import Any

import pytest

from fournines.clients.prober.samples import Noise, Sample
from fournines.clients.probes import catalogue
from fournines.drills.audits import Verdict
from fournines.drills.evidence import read
from fournines.drills.report import Marks, Report, probe_report
from fournines.errors import NinesError
from fournines.model.timers import LAB
from fournines.report.posterior.observation import Class, Observation, observations

INJECT, HEAL, END = 8.0, 30.0, 40.0
HEALTHY = (Verdict("recovered", "ok", ""), Verdict("round-trips", "ok", ""))
CAMPAIGN = {
    "format": 1,
    "cloud": "lab",
    "fidelity": "container",
    "sla": 0.9999,
    "started": "2026-11-22T04:50:00Z",
    "configuration": "abc",
    "spec": "name: lab\n",
}
PLAN: dict[str, Any] = {
    "number": 1,
    "fault": "power-loss",
    "letter": "D",
    "target": "vip",
    "at": "2026-11-22T04:51:00Z",
    "hosts": ["c1"],
    "roles": ["control"],
    "predicted": {
        "token": {"bound_s": 6.85, "budget_s": 15.0, "column": "token", "service": "keystone"},
        "read": {"bound_s": 6.85, "budget_s": 15.0, "column": "read", "service": "keystone"},
    },
}


def report(*bad: tuple[float, float], **more: Any) -> dict[str, Any]:
    """The report of a drill whose token probe runs every 0.25 s and fails in these spans."""
    marks = Marks(INJECT, INJECT + 0.1, HEAL, END)
    samples = [
        Sample(
            probe="token",
            seq=number,
            intended=number / 4,
            start=number / 4,
            end=number / 4 + 0.05,
            ok=not any(first <= number / 4 <= last for first, last in bad),
            error="refused",
        )
        for number in range(int(END * 4))
    ]
    probe = probe_report(catalogue()["token"], samples, marks, {"D"}, LAB, {"vip"}, 0.25)
    fields: dict[str, Any] = {"letter": "D", "audits": HEALTHY, "void": (), "notes": (), **more}
    return Report(
        drill="power-loss",
        target="vip",
        hosts=("c1",),
        fidelity="container",
        connections="fresh",
        probes=(probe,),
        noise=Noise(starts=1, p99_s=0, max_s=0),
        marks=marks,
        t0=0.0,
        results="",
        **fields,
    ).as_json()


def write(folder: Path, **files: Any) -> Path:
    folder.mkdir(parents=True, exist_ok=True)
    for name, content in files.items():
        (folder / f"{name}.json").write_text(json.dumps(content))
    return folder


def observed(folder: Path) -> tuple[Observation, ...]:
    return observations(read(folder))


def campaign(folder: Path, *drills: dict[str, Any]) -> tuple[Observation, ...]:
    write(folder, campaign=CAMPAIGN)
    for number, files in enumerate(drills, start=1):
        write(folder / f"drills/{number:04}-power-loss", **files)
    return observed(folder)


def recovery(folder: Path, *bad: tuple[float, float], **more: Any) -> tuple[bool | None, str]:
    (found,) = campaign(folder, {"plan": PLAN, "report": report(*bad, **more)})
    return found.recovered, found.why


def test_a_drill_that_failed_over_and_back(tmp_path: Path) -> None:
    (found,) = campaign(tmp_path, {"plan": PLAN, "report": report((8.25, 12.0), (31, 31.5))})
    assert found.of == Class("power-loss", ("control",), "abc", "container", "fresh")
    assert (found.drill, found.letter, found.target, found.hosts) == ("0001-power-loss", "D", "vip", ("c1",))
    assert (found.silences, found.stops, found.blocks) == (True, "", False)
    assert (found.probe, found.column, found.service) == ("token", "token", "keystone")
    assert found.recovered is True
    assert found.outage is not None
    assert (found.outage.lower_s, found.outage.upper_s) == (3.75, 4.3)
    assert found.total is not None
    assert (found.total.lower_s, found.total.upper_s) == (4.25, 5.35)
    assert (found.budget_s, found.bound_s) == (15, 6.85)
    header = read(tmp_path).campaign
    assert header is not None
    assert header.spec == "name: lab\n"


def test_a_drill_without_an_outage_counts_as_recovered(tmp_path: Path) -> None:
    assert recovery(tmp_path) == (True, "")


@pytest.mark.parametrize(
    ("bad", "why"),
    [
        ((8.25, 32.0), "recovered only after the heal"),
        ((7.75, 32.0), "recovered only after the heal"),
        ((8.25, 99.0), "never recovered"),
        ((35.0, 99.0), "never recovered"),
    ],
)
def test_a_service_that_needed_help_did_not_recover(tmp_path: Path, bad: tuple[float, float], why: str) -> None:
    assert recovery(tmp_path, bad) == (False, why)


def test_a_failed_audit_counts_as_not_recovered(tmp_path: Path) -> None:
    audits = (*HEALTHY, Verdict("one-vip-holder", "fail", "c1 and c2"))
    assert recovery(tmp_path, audits=audits) == (False, "one-vip-holder: c1 and c2")


def test_unknown_stays_unknown(tmp_path: Path) -> None:
    doubt = (HEALTHY[0], Verdict("round-trips", "unknown", "not verified: nova"))
    assert recovery(tmp_path / "a", audits=doubt) == (None, "unknown: round-trips")
    other = (*HEALTHY, Verdict("acknowledged-writes", "unknown", "c2 was not checked"))
    assert recovery(tmp_path / "b", audits=other) == (True, "")
    assert recovery(tmp_path / "c", (0.0, 1.0)) == (None, "the recording starts in an outage")
    notes = ("not served for 10 s on end within 90 s of the fault",)  # as released versions wrote it
    flapping = ((9.0, 9.5), (25.0, 26.0))
    assert recovery(tmp_path / "d", *flapping, notes=notes) == (None, "flapping at the time of the heal")
    assert recovery(tmp_path / "e", *flapping)[0] is True
    assert recovery(tmp_path / "f", (0.0, 1.0), (8.25, 32.0))[0] is False


def test_void_and_unfinished_drills_have_no_measurements(tmp_path: Path) -> None:
    found = campaign(
        tmp_path,
        {"plan": PLAN, "report": report((8.25, 32), void=("the prober stalled for 9.00 s",))},
        {"plan": PLAN, "error": {"message": "not healthy after 180 s", "kind": "DrillError", "at": ""}},
        {"plan": PLAN},
        {},
    )
    assert [(each.drill[:4], each.probe, each.why) for each in found] == [
        ("0001", "token", "void: the prober stalled for 9.00 s"),
        ("0001", "read", "void: the prober stalled for 9.00 s"),
        ("0002", "token", "not healthy after 180 s"),
        ("0002", "read", "not healthy after 180 s"),
        ("0003", "token", "unfinished"),
        ("0003", "read", "unfinished"),
        ("0004", "", "unfinished"),
    ]
    assert all(each.recovered is None and each.outage is None and each.total is None for each in found)
    assert {each.of.fault for each in found} == {"power-loss"}


def test_a_probe_without_a_request_during_the_failover_is_left_out(tmp_path: Path) -> None:
    data = report()
    guests = {**data["probes"][0], "name": "create-to-answer", "met": False}
    data["probes"].append(guests)
    assert [each.probe for each in campaign(tmp_path, {"plan": PLAN, "report": data})] == ["token"]


def test_listing_stacks_does_not_count_for_the_create_column(tmp_path: Path) -> None:
    data = report()
    data["probes"][0]["name"] = "stack-read"
    planned = {"stack-read": {"bound_s": 6.85, "budget_s": 60.0, "column": "create", "service": "heat"}}
    (found,) = campaign(tmp_path, {"plan": {**PLAN, "predicted": planned}, "report": data})
    assert (found.probe, found.column, found.recovered) == ("stack-read", None, True)


def test_a_failed_audit_counts_in_a_void_drill_too(tmp_path: Path) -> None:
    audits = (Verdict("recovered", "fail", "not healthy 300 s after healing"), HEALTHY[1])
    found = campaign(tmp_path, {"plan": PLAN, "report": report(void=("the prober stalled",), audits=audits)})
    assert {(each.recovered, each.why, each.outage) for each in found} == {
        (False, "recovered: not healthy 300 s after healing", None)
    }


def test_a_blocking_fault_may_last_until_the_heal(tmp_path: Path) -> None:
    plan = {**PLAN, "fault": "two-storage-hosts", "letter": "Q", "hosts": ["s1", "s2"]}
    (found,) = campaign(tmp_path, {"plan": plan, "report": report((8.25, 32.0))})
    assert (found.blocks, found.recovered) == (True, True)


@pytest.mark.parametrize(("fault", "letter"), [("standby", "N"), ("null", "-")])
def test_evidence_from_before_class_n_is_not_noise(tmp_path: Path, fault: str, letter: str) -> None:
    (found,) = observed(write(tmp_path, report=report(letter="-") | {"drill": fault}))
    assert found.letter == letter


def test_the_class_of_a_double_fault_comes_from_the_report(tmp_path: Path) -> None:
    data = report((INJECT, HEAL), letter="X") | {"drill": "fence-device-dead+power-loss", "target": "c1+c1"}
    (found,) = observed(write(tmp_path, report=data))
    assert (found.letter, found.blocks) == ("X", True)


def test_a_fault_unknown_to_this_version_exercises_no_takeover(tmp_path: Path) -> None:
    (found,) = campaign(tmp_path, {"plan": {**PLAN, "fault": "flood"}, "report": report()})
    assert (found.of.fault, found.silences, found.stops) == ("flood", False, "")


def test_the_connection_mode_comes_from_the_report_else_from_the_campaign(tmp_path: Path) -> None:
    kept = report() | {"connections": "kept"}
    older = {key: value for key, value in report().items() if key != "connections"}
    found = campaign(tmp_path, {"plan": PLAN, "report": kept}, {"plan": PLAN, "report": older})
    assert [each.of.connections for each in found] == ["kept", "fresh"]
    write(tmp_path, campaign={**CAMPAIGN, "connections": "kept"})
    write(tmp_path / "drills/0003-power-loss", plan=PLAN, error={"message": "no", "kind": "", "at": ""})
    assert {each.of.connections for each in observed(tmp_path) if each.drill.startswith("0003")} == {"kept"}


def test_a_single_drill_has_no_configuration(tmp_path: Path) -> None:
    evidence = read(write(tmp_path / "20261122T045000Z-power-loss", report=report((8.25, 12.0))))
    (found,) = observations(evidence)
    assert found.of == Class("power-loss", (), "", "container", "fresh")
    assert (found.letter, found.target, found.column, found.recovered) == ("D", "vip", "token", True)
    assert evidence.campaign is None


def refusal(folder: Path) -> NinesError:
    with pytest.raises(NinesError) as caught:
        observed(folder)
    return caught.value


def test_folders_without_usable_evidence_are_refused(tmp_path: Path) -> None:
    assert refusal(tmp_path).code == "EVIDENCE-NOT-FOUND"
    (tmp_path / "samples.jsonl").touch()
    assert refusal(tmp_path).code == "EVIDENCE-INCOMPLETE", "a single drill without a report"
    write(tmp_path, campaign=CAMPAIGN)
    assert observed(tmp_path) == ()
    (tmp_path / "campaign.json").write_text("{")
    error = refusal(tmp_path)
    assert (error.code, "campaign.json" in error.message) == ("EVIDENCE-CORRUPT", True)


def test_a_report_with_invalid_fields_is_unknown_and_one_that_is_not_json_is_refused(tmp_path: Path) -> None:
    found = campaign(tmp_path, {"plan": PLAN, "report": {"drill": 5}})
    assert {(each.recovered, each.outage, "report.json" in each.why) for each in found} == {(None, None, True)}
    (tmp_path / "drills/0001-power-loss/report.json").write_text("{")
    error = refusal(tmp_path)
    assert (error.code, "0001-power-loss/report.json" in error.message) == ("EVIDENCE-CORRUPT", True)


def test_a_daemon_fault_is_classed_by_daemon_and_primary_maps_to_the_leader(tmp_path: Path) -> None:
    plan = {**PLAN, "fault": "freeze", "letter": "C"}
    primary, member = campaign(
        tmp_path,
        {"plan": {**plan, "target": "mariadb:primary"}, "report": report()},
        {"plan": {**plan, "target": "mariadb:c1"}, "report": report()},
    )
    assert primary.of == member.of == Class("freeze mariadb", ("control",), "abc", "container", "fresh")
    assert (primary.target, member.target) == ("writer", "mariadb:c1")
    assert primary.stops == "galera"


@pytest.mark.parametrize(
    ("fault", "target"),
    [("instance-kill", "guests"), ("kill", "galera-member:primary"), ("freeze", "ovsdb-server:n1")],
)
def test_a_fault_that_leaves_the_member_serving_is_not_its_loss(tmp_path: Path, fault: str, target: str) -> None:
    plan = {**PLAN, "fault": fault, "target": target}
    [found] = campaign(tmp_path, {"plan": plan, "report": report()})
    assert (found.silences, found.stops) == (False, "")
