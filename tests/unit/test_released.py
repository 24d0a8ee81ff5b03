"""What the releases 8a3dc1c0 and fc8bf788 offered keeps working, and what users stored with them still opens."""

import base64
import calendar
import gzip
import hashlib
import importlib
import json
import operator
import re
import shutil
import subprocess
import sys
import tarfile
from pathlib import Path

import pytest

from fournines._compat import ALIASES
from fournines.cli.clouds import load
from fournines.deploy import shared_state
from fournines.ops.restore.archive import opened
from fournines.ops.watch.history.store import History
from fournines.ops.watch.history.timeline import Totals
from fournines.services.backup.onhost.backup_dump import summary
from fournines.services.backup.onhost.backup_retention import archives
from fournines.services.openstack.common import database
from fournines.state import State, age

REPOSITORY = Path(__file__).parents[2]
FORMAT = REPOSITORY / "tests/formats/1"
OUTAGES = json.loads((FORMAT / "outages.json").read_text())
FC8BF788 = REPOSITORY / "tests/formats/fc8bf788"
STATE = json.loads((FC8BF788 / "state.json").read_text())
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


def json_fields(value, path):
    if isinstance(value, dict):
        for key, each in value.items():
            yield f"{path}.{key}"
            yield from json_fields(each, f"{path}.{key}")
    elif isinstance(value, list):
        for each in value:
            yield from json_fields(each, path)


def test_the_surfaces_of_the_releases_hold(nines):
    files = [FC8BF788 / "surface.txt", *RELEASED.glob("*/surface.txt")]
    lines = [line.split() for file in files for line in file.read_text().splitlines()]
    offered = set()
    for verb in {words[0] for kind, *words in lines if kind == "flag"}:
        text = nines(verb, "--help").out.split("Options:")[-1]
        offered |= {f"flag {verb} {flag}" for flag in re.findall(r"(?<![\w-])--?[a-z][a-z-]*", text)}
    for verb, *flags in (("check",), ("predict", "--years=100")):
        output = nines(verb, str(FC8BF788 / "surface-cloud.yaml"), "--json", *flags).out
        offered.update(json_fields(json.loads(output), f"json {verb} "))
    keys = json_fields(json.loads(nines("schema").out), "")
    offered |= {f"key {key.replace('.properties.', '.')[1:]}" for key in keys}
    assert {" ".join(line) for line in lines if line[0] != "import"} - offered == set()
    for module, name in (words for kind, *words in lines if kind == "import"):
        operator.attrgetter(name)(importlib.import_module(module))


def test_the_cloud_files_of_fc8bf788_load():
    assert len([load(str(file)) for file in (FC8BF788 / "clouds").iterdir()]) == 17


def test_the_drill_of_fc8bf788_gives_the_same_outage(nines, tmp_path):
    with tarfile.open(FC8BF788 / "drill.tar.xz") as archive:
        archive.extraction_filter = lambda member, _: member
        archive.extractall(tmp_path)
    found = outages(nines, tmp_path / "drill", tmp_path)
    token = found["drills"][0][1]["token"]
    assert (found["requests"], token["lower_s"], token["upper_s"]) == (3231, 19.231, 22.575)


def digests(files):
    return {name: hashlib.sha256(data).hexdigest() for name, data in files.items()}


def test_the_backup_of_fc8bf788_is_listed_and_opens_whole(tmp_path):
    (listed,) = archives("cells", {path.name: 0 for path in FC8BF788.iterdir()})
    name, keys = listed["name"], age.read_identities(FC8BF788 / "backup.key")
    with (FC8BF788 / name).open("rb") as file, opened(name, file, keys, tmp_path) as archive:
        dumps = {}
        for cell, dump in {None: archive.dump, **archive.cells}.items():
            dump.seek(0)
            dumps[cell] = gzip.decompress(dump.read()).splitlines()
    rows = {cell: {table: count for table, (count, _) in summary(lines).items()} for cell, lines in dumps.items()}
    assert rows == {None: {"keystone.project": 2, "keystone.trust": 0}, "cell2": {"nova.instances": 3}}
    assert r"(2,'é\'s\n(x);',0x00FF);".encode() in dumps[None]
    assert (archive.manifest.databases, archive.manifest.time.timestamp()) == (["keystone"], listed["time"])
    assert digests({**archive.state.vault, **archive.state.files, "cloud.yaml": archive.state.cloud_file}) == STATE


def test_an_older_vault_adopts_the_shared_state_of_fc8bf788(tmp_path, monkeypatch):
    monkeypatch.setenv("NINES_STATE", str(tmp_path))
    state = State("cells")
    shutil.copytree(FC8BF788 / "vault", state.vault_folder)
    version = shared_state.adopt(state, [(FC8BF788 / "state.tar.age").read_bytes()])
    assert (version.serial, version.author, state.vault().rotation().phase) == (2, "second@example", "switch")
    assert database.login(state.vault(), "nova")[0] == "nova.20260301000000"
    files = {path.name: path.read_bytes() for path in (*state.vault_folder.glob("[!.]*"), state.cloud_file)}
    assert digests(files) == {name: digest for name, digest in STATE.items() if name != "~/backup-recipients"}


def test_the_watch_history_of_fc8bf788_gives_the_same_totals(tmp_path):
    start, now = (calendar.timegm((2026, 3, day, 0, 0, 0)) for day in (1, 3))
    history = History(shutil.copytree(FC8BF788 / "history", tmp_path / "history"), lambda: now)
    assert history.totals(start, now) == {"token": Totals(7478, 22), "guest-http": Totals(120, 0)}
    assert history.warnings() == []
