"""What `nines drill`, `nines prove` and `scripts/bench budgets` make of drills' reports."""

import importlib
from dataclasses import replace
from pathlib import Path
from unittest.mock import create_autospec

import pytest
from evidence_folders import FakeDrill, write_campaign, write_drill

from fournines.clients.prober.selection import probes_of
from fournines.drills import drill as drilling
from fournines.drills.audits import Verdict
from fournines.drills.campaign.folder import Folder
from fournines.drills.campaign.prepare import CampaignCloud
from fournines.drills.campaign.run import Ending
from fournines.drills.focus import check_focus
from fournines.errors import DrillError

MET = FakeDrill(down={"write": [(0, 6)]})
MISSED = FakeDrill(down={"write": [(0, 18)]})
UNCLEAR = FakeDrill(down={"write": [(0, 15)]})
VOID = replace(MISSED, void=("late",))
FAILED = replace(MET, audits=(Verdict("tables-equal", "fail", "differ"),))


@pytest.mark.parametrize(
    ("drill", "codes", "verdict"),
    [
        (MET, [0, 0], "budgets met; audits ok"),
        (MISSED, [0, 1], "budget missed by write; audits ok"),
        (UNCLEAR, [0, 0], "inconclusive: 2 of 3 budgets met"),
        (VOID, [7, 7], "void"),
        (FAILED, [1, 1], "audit failed: tables-equal"),
    ],
)
def test_a_drill_ends_with_its_verdict(nines, monkeypatch, tmp_path, drill, codes, verdict):
    run = create_autospec(drilling.drill, return_value=write_drill(tmp_path / "drill", drill))
    monkeypatch.setattr(drilling, "drill", run)
    results = [nines("drill", "null", "--focus", "nova", *flag) for flag in ((), ("--fail-over-budget",))]
    assert [each.code for each in results] == codes
    assert (run.call_args.kwargs["focus"], run.call_args.kwargs["speed"]) == ("nova", 1)
    lines = results[0].out.splitlines()
    assert lines[3].startswith("write "), "the affected probe comes first"
    assert lines[-1].startswith(f"verdict: {verdict}")


def test_outside_the_focus_only_a_miss_counts(tmp_path):
    for drill, verdict in ((UNCLEAR, "met"), (MISSED, "missed")):
        report = write_drill(tmp_path, drill)
        probes = tuple(replace(probe, background=probe.name != "token") for probe in report.probes)
        assert replace(report, focus="token", probes=probes).verdict == verdict


@pytest.mark.parametrize(
    ("drill", "code", "row"), [(MISSED, 1, "2 over budget"), (UNCLEAR, 0, "inconclusive: write"), (VOID, 0, "2 void")]
)
def test_a_campaign_fails_over_budget_only_on_request(nines, monkeypatch, tmp_path, drill, code, row):
    folder = Folder(write_campaign(tmp_path / "campaign", [MET, drill]))

    def campaign(self, folder, on_outcome, changed):
        for outcome in folder.outcomes:
            on_outcome(outcome)
        return lambda: Ending("done", "drill count reached")

    monkeypatch.setattr(CampaignCloud, "resume", lambda self: folder)
    monkeypatch.setattr(CampaignCloud, "campaign", campaign)
    assert nines("prove", "--resume").code == 0
    result = nines("prove", "--resume", "--fail-over-budget")
    assert result.code == code
    assert row in result.out


@pytest.fixture
def bench(monkeypatch, tmp_path):
    monkeypatch.setenv("NINES_STATE", str(tmp_path / "state"))
    monkeypatch.syspath_prepend(Path(__file__).parents[3] / "benchmarks")
    module = importlib.import_module("bench_budgets")
    monkeypatch.setattr(module, "drill", create_autospec(drilling.drill))
    return module


def test_the_bench_summarizes_valid_drills(bench, tmp_path, capsys):
    noisy = DrillError("the baseline is not clean", code="DRILL-BASELINE-NOT-CLEAN")
    bench.drill.side_effect = [noisy, *(write_drill(tmp_path, each) for each in (MET, VOID, MISSED, UNCLEAR))]
    assert bench.main(["lab", "--cases", "vip"]) == 1
    bound = write_drill(tmp_path, MET).probes[2].bound_s
    assert f"vip write 3 15.03 17.50-18.03 15 {bound:.2f} missed in 1" in " ".join(capsys.readouterr().out.split())


def test_the_bench_drills_five_classes_and_stops_at_a_failed_audit(bench, tmp_path):
    bench.drill.side_effect = [*[write_drill(tmp_path, MET)] * 5, write_drill(tmp_path, FAILED)]
    assert bench.main(["lab"]) == 1
    letters = ""
    for (cloud, _, _, fault, target), options in bench.drill.call_args_list:
        check_focus(options["focus"], probes_of(cloud))
        letters += fault.aimed(target).letter
    assert letters == "DCFGHD"
