"""A new folder is all that a service needs. Each test has its own process, because the catalogue is cached."""

import json
import subprocess
import sys
from pathlib import Path

import pytest

HERE = Path(__file__).parent
INSTALL = f"import fournines.services; fournines.services.__path__.append({str(HERE / 'plugins')!r})\n"
NINES = "from fournines.cli import main; main()"
STAGES = """
import json, pathlib
from fournines.cli.clouds import load
from fournines.deploy.stages import stages
from fournines.state import Vault
print(json.dumps({it.name: repr(it) for it in stages(load("cloud.yaml"), Vault(pathlib.Path("vault")))}))
"""


@pytest.fixture
def run(tmp_path, monkeypatch):
    monkeypatch.setenv("NINES_STATE", str(tmp_path))
    (tmp_path / "cloud.yaml").write_text((HERE.parents[2] / "clouds/lab.yaml").read_text() + "services: {queue: {}}\n")

    def run(program, *words):
        argv = [sys.executable, "-c", INSTALL + program, *words]
        done = subprocess.run(argv, cwd=tmp_path, capture_output=True, text=True)
        assert done.stdout, done.stderr
        return done.stdout

    return run


def test_it_is_deployed_with_its_database_frontend_and_catalogue_entry(run):
    stages = json.loads(run(STAGES))
    assert "queue-api.service" in stages["queue"]
    assert "queue-manage db sync" in stages["queue"]
    assert "10.71.0.10:8888" in stages["haproxy"]
    assert "https://10.71.0.10:8888" in stages["keystone"] + stages["queue"]


def test_its_single_member_is_a_finding(run):
    (found,) = (each for each in json.loads(run(NINES, "check", "cloud.yaml", "--json")) if each["code"] == "SPOF-HOST")
    assert found["subject"] == "host c1"
    assert "message queues" in found["why"]


def test_it_is_predicted(run):
    rows = json.loads(run(NINES, "predict", "cloud.yaml", "--json", "--years=100", "--no-search"))["services"]
    assert [each["name"] for each in rows if not each["own"]["sla_met"]] == ["queues"]


def test_it_is_documented(run):
    text = run(NINES, "document", "cloud.yaml", "--out", "-")
    assert "message queues" in text
    assert "8888" in text
