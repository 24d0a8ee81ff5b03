"""`nines report`, in this process."""

from __future__ import annotations

import json
import sys
from collections.abc import Callable
from dataclasses import dataclass
from pathlib import Path
from typing import Any, cast

import pytest
from evidence_folders import GOOD, TITLES, FakeDrill, write_campaign

from fournines.cli import app
from fournines.drills.audits import Verdict


@dataclass(frozen=True)
class Result:
    code: int
    out: str
    err: str


Report = Callable[..., Result]


@pytest.fixture
def report(monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str], tmp_path: Path) -> Report:
    monkeypatch.setenv("NINES_STATE", str(tmp_path / "state"))
    monkeypatch.delenv("NINES_CLOUD", raising=False)

    def run(*args: str | Path) -> Result:
        monkeypatch.setattr(sys, "argv", ["nines", "report", *map(str, args)])
        with pytest.raises(SystemExit) as result:
            app.run()
        captured = capsys.readouterr()
        assert isinstance(result.value.code, int)
        assert "a bug in nines" not in captured.err, captured.err
        return Result(result.value.code, captured.out, captured.err)

    return run


def test_the_default_is_the_clouds_latest_results(report: Report, tmp_path: Path) -> None:
    results = tmp_path / "state/lab/results"
    write_campaign(results / "20261122T045000Z-prove", [FakeDrill()])
    (results / "latest").symlink_to("20261122T045000Z-prove")
    result = report()
    assert result.code == 0
    assert result.out.startswith("Every service recovered")
    assert (results / "latest/report.html").read_text().startswith("<!doctype html>")
    again = tmp_path / "again.html"
    assert report("--from", results / "latest", "--out", again).code == 0
    assert again.read_bytes() == (results / "latest/report.html").read_bytes(), "report.html is not read as evidence"


def test_json_output(report: Report, tmp_path: Path) -> None:
    folder = write_campaign(tmp_path / "evidence", [FakeDrill(down={"token": [(0.0, 4.5)]}), "killed"])
    result = report("--from", folder, "--json")
    data = json.loads(result.out)
    assert result.code == 0
    assert data["standing"] == {"kept": 1, "unfinished": 1}
    assert data["drills"][0]["probes"][0]["outages"][0]["lower_s"] == 4.0
    assert str(tmp_path) not in result.out
    assert not (folder / "report.html").exists()


def test_every_json_key_is_documented(report: Report, tmp_path: Path) -> None:
    folder = write_campaign(tmp_path / "evidence", [FakeDrill(down={"token": [(0.0, 4.5)]})])
    page = (Path(__file__).parents[3] / "docs/reference/json.md").read_text()
    data: dict[str, Any] = json.loads(report("--from", folder, "--json").out)
    for key, value in data.items():
        assert f"`{key}`" in page
        first = cast("list[dict[str, Any]]", value)[0] if isinstance(value, list) and value else None
        for name in first if isinstance(first, dict) else ():
            assert f"`{name}`" in page, f"{key}: {name}"


def test_a_failed_audit_exits_with_1(report: Report, tmp_path: Path) -> None:
    lost = (*GOOD, Verdict("acknowledged-blocks", "fail", "3 blocks are gone"))
    folder = write_campaign(tmp_path / "evidence", [FakeDrill(audits=lost)])
    assert report("--from", folder).code == 1


def test_missing_evidence_and_an_unwritable_output_are_errors(report: Report, tmp_path: Path) -> None:
    nothing = report()
    assert (nothing.code, "EVIDENCE-NOT-FOUND" in nothing.err, "nines prove" in nothing.err) == (1, True, True)
    folder = write_campaign(tmp_path / "evidence", [FakeDrill()])
    refused = report("--from", folder, "--out", tmp_path / "no/such/folder.html")
    assert refused.code == 1
    assert "REPORT-WRITE-FAILED" in refused.err
    assert "no/such/folder.html" in refused.err


def test_yearly_statistics_use_the_campaigns_cloud(report: Report, tmp_path: Path) -> None:
    folder = write_campaign(
        tmp_path / "evidence", [FakeDrill(down={"token": [(0.0, 4.5)]}), FakeDrill(), FakeDrill(hosts=("c2",))]
    )
    year = json.loads(report("--from", folder, "--json").out)["year"]
    token = next(each for each in year["services"] if each["name"] == "a token")
    assert token["title"] == TITLES["token"]
    assert token["interval_95"][0] <= token["p_sla_met"] <= token["interval_95"][1]
    assert token["p_if_nothing_were_drilled"] != token["p_sla_met"]
    likeliest = [cut["probability"] for cut in year["cuts"]]
    assert likeliest == sorted(likeliest, reverse=True)
    drilled = {part for cut in year["cuts"] for part in cut["parts"] if cut["drills"] or cut["alike"]}
    assert any(not cut["drills"] and not cut["alike"] for cut in year["cuts"]), "three drills cannot cover every cut"
    assert not any("feed" in part for part in drilled)
    page = (folder / "report.html").read_text() if report("--from", folder).code == 0 else ""
    assert "P(SLO met)" in page
    assert "assumed" in page


def test_a_campaign_with_an_incompatible_cloud_file(report: Report, tmp_path: Path) -> None:
    folder = write_campaign(tmp_path / "evidence", [FakeDrill()])
    header = json.loads((folder / "campaign.json").read_text())
    (folder / "campaign.json").write_text(json.dumps(header | {"spec": "name: lab"}))
    refused = report("--from", folder)
    assert refused.code != 0
    assert "REPORT-CLOUD-INCOMPATIBLE" in refused.err
    assert f"{folder}/campaign.json" in refused.err
