"""The note on a missed SLO."""

import pytest

from fournines.design.checks import slo
from fournines.design.predict.prediction import predict
from fournines.model import load
from fournines.services import catalogue


def test_the_note_agrees_with_the_prediction(good, findings, modified, tmp_path):
    assert not findings(good, "SLO-MISSED")
    worst = max(predict(load(tmp_path / "cloud.yaml", catalogue())), key=lambda each: each.downtime_s)
    (found,) = findings(modified(("sla: 99.9", "sla: 99.99")), "SLO-MISSED")
    assert (found.severity, found.loc) == ("note", ("sla",))
    assert f"{worst.name} uses {worst.downtime_s / 60:.1f} of 52.6" in found.why
    assert f"own share misses it too: {worst.name} uses {worst.own.downtime_s / 60:.1f} of 52.6" in found.why


def test_site_outages_alone_can_miss_the_slo(findings, modified):
    (found,) = findings(modified(("sla: 99.9", "sla: 99.985")), "SLO-MISSED")
    assert "own share meets it" in found.why


def test_a_large_quorum_gets_a_lower_bound(findings, modified, monkeypatch: pytest.MonkeyPatch):
    monkeypatch.setattr(slo, "_EXACT_VOTERS", 1)
    (found,) = findings(modified(("sla: 99.9", "sla: 99.99")), "SLO-MISSED")
    assert "at least 106." in found.why
