"""What release 8a3dc1c0 offered keeps working, and what users stored with it still opens."""

import base64
import importlib
import json
import operator
import shutil
import subprocess
import sys
from pathlib import Path

import pytest

from fournines._aliases import ALIASES
from fournines.state import State

REPOSITORY = Path(__file__).parents[2]
FORMAT = REPOSITORY / "tests/formats/1"
OUTAGES = json.loads((FORMAT / "outages.json").read_text())
RELEASED = REPOSITORY.parent / "shared/released"
with_release = pytest.mark.skipif(not RELEASED.is_dir(), reason="the record of releases is not beside this checkout")


def outages(nines, folder, tmp_path):
    done = nines("report", "--from", str(folder), "--out", str(tmp_path / "report.html"), "--json")
    report = json.loads(done.out)
    drills = [
        [drill["standing"], {p["name"]: p["outage"] for p in drill.get("probes", ()) if p["outage"]["upper_s"]}]
        for drill in report["drills"]
    ]
    return {"requests": report["evidence"]["requests"], "drills": drills}


def test_exported_names_resolve():
    for line in (FORMAT / "exports.txt").read_text().splitlines():
        module, name = line.split()
        operator.attrgetter(name)(importlib.import_module(module))


def test_an_old_path_is_the_same_module_as_the_new_one():
    for old, new in {**ALIASES, "spec.model": "model.spec.model", "faults.kill": "drills.faults.kill"}.items():
        module = importlib.import_module(f"fournines.{old}")
        assert module is importlib.import_module(f"fournines.{new}")
        assert module.__name__ == module.__spec__.name == f"fournines.{new}"


def test_old_paths_work_in_a_new_process():
    program = "from fournines.cloud.model import Cloud; import fournines.prove.samples; from fournines import converge"
    subprocess.run([sys.executable, "-c", f"{program}; fournines.prove.samples.Sample"], check=True)


def test_a_module_that_never_existed_is_not_found():
    with pytest.raises(ModuleNotFoundError):
        importlib.import_module("fournines.converge.nothing")


def test_cloud_file_1_loads(nines):
    done = nines("check", str(FORMAT / "cloud.yaml"), "--json")
    assert done.code in (0, 1)
    assert isinstance(json.loads(done.out), list)


def test_state_folder_and_vault_1_open_unchanged(tmp_path, monkeypatch):
    shutil.copytree(FORMAT / "state", tmp_path / "state")
    monkeypatch.setenv("NINES_STATE", str(tmp_path / "state"))
    stored = {path.name: path.read_bytes() for path in (FORMAT / "state/example/vault").iterdir()}
    secrets, vault = json.loads(stored["secrets.json"]), State("example").vault()
    assert vault.password("galera-root") == secrets["galera-root"]
    assert vault.key("fernet") == base64.b64decode(secrets["fernet"])
    assert (vault.number("osd", "s2/a"), vault.number("osd", "s1/a")) == (1, 0)
    assert vault.ca().encode() == stored["ca.pem"]
    assert list(vault.certificates()) == ["api", "ca"]
    assert {path.name: path.read_bytes() for path in (tmp_path / "state/example/vault").iterdir()} == stored


def test_evidence_folder_1_gives_the_same_outages(nines, tmp_path):
    assert outages(nines, FORMAT / "evidence", tmp_path) == OUTAGES["fixture"]


@with_release
def test_the_released_surface_holds():
    argv = [sys.executable, RELEASED / "surface.py", RELEASED / "8a3dc1c0/surface.txt"]
    done = subprocess.run(argv, cwd=REPOSITORY, capture_output=True, text=True)
    assert done.returncode == 0, done.stdout + done.stderr


@with_release
def test_the_released_cloud_files_load(nines):
    files = sorted((RELEASED / "8a3dc1c0/clouds").glob("*.yaml"))
    assert files
    for file in files:
        assert nines("check", str(file)).code in (0, 1), file


@with_release
def test_the_released_campaign_gives_the_same_outages(nines, tmp_path):
    """The release said `kept` of four drills whose probes cannot resolve their budgets."""
    drills = [[standing.replace("kept", "unknown"), found] for standing, found in OUTAGES["released"]["drills"]]
    assert outages(nines, RELEASED / "8a3dc1c0/campaign", tmp_path) == OUTAGES["released"] | {"drills": drills}
