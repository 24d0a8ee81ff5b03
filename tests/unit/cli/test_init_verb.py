"""`nines init` with a preset."""

import json
from pathlib import Path

import pytest

from fournines.bundled import EXAMPLES
from fournines.cli.clouds import load


@pytest.fixture(autouse=True)
def elsewhere(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)


def test_the_default_is_the_lab_and_is_never_overwritten(nines):
    assert nines("init").code == 0
    assert Path("clouds/lab.yaml").read_text() == (EXAMPLES / "lab.yaml").read_text()
    Path("clouds/lab.yaml").write_text("edited")
    result = nines("init")
    assert (result.code, result.codes) == (1, ["INIT-WRITE-FAILED"])
    assert Path("clouds/lab.yaml").read_text() == "edited"


def test_the_name_selects_the_new_cloud(nines):
    assert nines("init", "metal-example", "--name", "prod").out.splitlines()[-1].endswith("nines check prod")
    assert (load("prod").name, load("prod").provider) == ("prod", "ssh")


def test_medium_is_a_sound_public_cloud_whose_apis_own_share_meets_four_nines(nines):
    assert nines("init", "medium", "--name", "prod").code == 0
    cloud = load("prod")
    assert (len(cloud.hosts), cloud.sla, cloud.rates, cloud.accept) == (30, 0.9999, {}, {})
    assert cloud.public_address != cloud.vip
    assert {"radosgw", "backup"} <= cloud.services.keys()
    assert {each["severity"] for each in json.loads(nines("check", "prod", "--json").out)} <= {"note"}
    found = json.loads(nines("predict", "prod", "--json", "--no-search", "--years", "1").out)
    assert (found["sla_met"], found["attainable_sla"]) == (False, 0.9998)
    assert [each["name"] for each in found["services"] if not each["own"]["sla_met"]] == ["guest"]


def test_printing_writes_nothing(nines):
    assert nines("init", "small", "--out", "-").out == (EXAMPLES / "small.yaml").read_text()
    assert not Path("clouds").exists()


@pytest.mark.parametrize("words", [("labb",), ("../clouds/lab",), ("--name", "A b"), ("lab", "--from-kolla", "a", "b")])
def test_bad_arguments(nines, words):
    assert nines("init", *words).code == 2
    assert not Path("clouds").exists()
