"""Singleton resources fail over only after fencing, and predictions must not assume otherwise."""

from __future__ import annotations

import re
from pathlib import Path

import pytest

from fournines.design.predict.failovers import Loss, losses
from fournines.design.predict.prediction import predict
from fournines.design.predict.remarks import remarks
from fournines.model import load
from fournines.services import catalogue

GOOD = Path(__file__).parents[3] / "support/good.yaml"


def losses_of(folder: Path, text: str, name: str = "token") -> dict[tuple[str, str], Loss]:
    file = folder / "cloud.yaml"
    file.write_text(text)
    cloud = load(file, catalogue())
    (found,) = (each for each in predict(cloud) if each.name == name)
    return {(loss.service, loss.what): loss for loss in losses(found.analysis, cloud)}


@pytest.fixture
def unfenced() -> str:
    text, found = re.subn(r"(roles: \[control\]\n(?:    .*\n)*?)    bmc: .*\n", r"\1", GOOD.read_text())
    assert found == 1
    return text


def test_without_a_bmc_a_volume_manager_does_not_fail_over(tmp_path: Path, unfenced: str):
    fenced, not_fenced = (
        losses_of(
            tmp_path, text.replace("services:\n", "services:\n  cinder: {strategy: active-backup}\n"), "attach-volume"
        )
        for text in (GOOD.read_text(), unfenced)
    )
    assert fenced["cinder", "hosts"].coverage == 0.99
    assert not_fenced["cinder", "hosts"].coverage == 0
    assert not_fenced["cinder", "hosts"].yearly_s > 10 * fenced["cinder", "hosts"].yearly_s


def test_a_cloud_without_fence_devices_gets_a_remark(tmp_path: Path, unfenced: str):
    file = tmp_path / "cloud.yaml"
    for text, expected in ((GOOD.read_text(), False), (unfenced, True)):
        file.write_text(text)
        assert any("FENCE-NONE" in remark for remark in remarks(load(file, catalogue()))) == expected


def test_the_guests_of_a_lost_rack_get_a_remark_if_another_rack_could_take_them():
    for name, expected in (("medium", True), ("small", False)):
        cloud = load(GOOD.parents[2] / f"clouds/{name}.yaml", catalogue())
        assert any("FENCE-RACK" in remark for remark in remarks(cloud)) == expected


def test_vip_daemon_and_galera_failovers_need_no_fencing(tmp_path: Path, unfenced: str):
    found = losses_of(tmp_path, unfenced)
    assert {found["haproxy", "hosts"].coverage, found["haproxy", "daemons"].coverage} == {0.99}
    assert found["galera", "hosts"].coverage == 0.99


def test_evacuation_needs_fencing(tmp_path: Path):
    text = GOOD.read_text()
    unfenced, found = re.subn(r"(roles: \[compute\]\n(?:    .*\n)*?)    bmc: .*\n", r"\1", text)
    assert found == 3
    fenced = losses_of(tmp_path, text, "guest")["compute-agent", "hosts"]
    assert fenced.coverage == 0.99
    assert fenced.share < 0.5, "each guest is on one host of several"
    assert ("compute-agent", "daemons") not in losses_of(tmp_path, text, "guest")
    assert losses_of(tmp_path, unfenced, "guest")["compute-agent", "hosts"].coverage == 0
