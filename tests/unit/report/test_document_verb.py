"""`nines document`, with and without the evidence of drills."""

import json

import pytest
from evidence_folders import GOOD, FakeDrill, write_campaign, write_drill

from fournines.bundled import EXAMPLES
from fournines.drills.audits import Verdict
from fournines.drills.evidence import read
from fournines.report import formatting


@pytest.mark.parametrize(("name", "start"), [("d.html", "<!doctype html>"), ("d.md", "# two-ctl")])
def test_the_suffix_chooses_the_format_and_design_errors_do_not_fail(nines, tmp_path, name, start):
    done = nines("document", "two-controllers", "--out", str(tmp_path / name))
    assert (done.code, done.err) == (0, "")
    assert (tmp_path / name).read_text().startswith(start)
    assert not (tmp_path / "state").exists()


def test_bad_arguments_write_nothing(nines, tmp_path):
    out = str(tmp_path / "d.md")
    assert nines("document", "--out", str(tmp_path / "cloud.yaml")).code == 2
    assert nines("document", "--out", out, "--from", ".", "--no-drills").code == 2
    assert nines("document", "--out", out, "--set", "sla=high").code == 2
    assert nines("document", "--out", out, "--from", str(tmp_path)).codes == ["EVIDENCE-NOT-FOUND"]
    assert nines("document", "--out", str(tmp_path / "no/d.md")).codes == ["DOCUMENT-WRITE-FAILED"]
    assert list(tmp_path.iterdir()) == []


def test_a_proxy_password_is_left_out(nines):
    out = nines("document", "hosting", "--set", "site.proxy=http://me:hunter2@proxy.example.net:81", "--out", "-").out
    assert "proxy.example.net:81" in out
    assert "hunter2" not in out


def test_the_latest_campaign_has_the_verdict_of_its_report(nines, tmp_path):
    drills = [
        FakeDrill(down={"token": [(0.0, 2.0)]}, audits=(*GOOD, Verdict("recovered", "fail", "no"))),
        FakeDrill(down={"token": [(0.0, 6.0)]}),
        FakeDrill(down={"token": [(0.0, 12.0)]}, void=("the prober stalled",)),
    ]
    spec = (EXAMPLES / "lab.yaml").read_text()
    folder = write_campaign(tmp_path / "state/lab/results/latest", drills, cloud="lab", spec=spec)
    verdict = json.loads(nines("report", "--json").out)["verdict"]["title"]
    out = nines("document", "--out", "-").out
    assert out.count(verdict) == 2, "in the summary and in its section"
    assert formatting.worst(read(folder).drills[1]) in out, "the void drill's outage does not count"
    assert "has changed" not in out
    assert "has changed" in nines("document", "--set", "sla=99.9", "--out", "-").out
    assert verdict not in nines("document", "--no-drills", "--out", "-").out


def test_evidence_of_another_design_is_marked(nines, tmp_path):
    write_campaign(tmp_path / "a", [FakeDrill()], cloud="other")
    write_campaign(tmp_path / "b", ["killed"], cloud="lab", spec="name: lab\n")
    write_drill(tmp_path / "c", FakeDrill())
    out = nines("document", "--out", "-", *(f"--from={tmp_path / name}" for name in "abc")).out
    assert all(text in out for text in ("another cloud: other", "has changed", "| not measured |", "Single drill"))


def test_broken_latest_evidence_is_a_warning(nines, tmp_path):
    folder = write_campaign(tmp_path / "state/lab/results/latest", [FakeDrill()])
    (folder / "campaign.json").write_text("{")
    done = nines("document", "--out", "-")
    assert done.code == 0
    assert "campaign.json" in done.err
    assert "cannot be read" in done.out


def test_the_default_file_is_named_after_the_cloud(nines, tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    assert nines("document", "small").out == "wrote small-design.html\n"
    assert (tmp_path / "small-design.html").read_text().startswith("<!doctype html>")
