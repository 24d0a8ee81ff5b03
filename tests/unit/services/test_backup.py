"""The backup job with the real age and a stand-in for MariaDB's clients. The suite `community` uses a real database."""

import gzip
import hashlib
import io
import json
import os
import subprocess
import sys
import tarfile
from pathlib import Path

import pytest
from edited_cloud import edited

from fournines.errors import NinesError
from fournines.model.resources import File
from fournines.services import catalogue
from fournines.state import Vault

BACKUP = catalogue()["backup"]


def rendered(cloud, tmp_path, index=0):
    resources = BACKUP.resources(cloud, cloud.having("control")[index], Vault(tmp_path / "vault"))
    return {Path(each.path).name: each.content for each in resources if isinstance(each, File)}


@pytest.fixture
def cloud(tmp_path):
    subprocess.run(["age-keygen", "-o", tmp_path / "key"], check=True, capture_output=True)
    (tmp_path / "public").write_bytes(subprocess.check_output(["age-keygen", "-y", tmp_path / "key"]))
    return edited(f"services.backup={{recipients_file: {tmp_path}/public, folder: {tmp_path}/out, keep: 2, hour: 23}}")


@pytest.fixture
def job(cloud, tmp_path):
    """Runs the program. `dump` is the script behind mariadb-dump; other keywords replace settings."""
    files = rendered(cloud, tmp_path)
    (tmp_path / "program.py").write_text(files["database_backup.py"])

    def run(verb, dump='echo "$@"', **changed):
        (tmp_path / "settings").write_text(json.dumps(json.loads(files["backup.json"]) | changed))
        for name, script in {"mariadb": "echo 11.8", "mariadb-dump": dump}.items():
            (tmp_path / name).write_text(f"#!/bin/sh\n{script}\n")
            (tmp_path / name).chmod(0o755)
        argv = [sys.executable, "-IS", tmp_path / "program.py", tmp_path / "settings", verb]
        env = {"PATH": f"{tmp_path}:{os.environ['PATH']}"}
        return subprocess.run(argv, env=env, capture_output=True, text=True, check=False)

    return run


def old_archives(cloud, tmp_path, *years, host=None):
    (tmp_path / "out").mkdir(exist_ok=True)
    host = host or cloud.having("control")[0].name
    paths = {tmp_path / f"out/{cloud.name}-{year}0101T020000Z-{host}.tar.age" for year in years}
    for path in paths:
        path.touch()
    return paths


def test_the_archive_has_every_database_and_opens_with_the_key(job, tmp_path):
    before = job("age")
    assert (before.returncode, json.loads(before.stdout)) == (1, {"age": None})
    assert job("take").returncode == 0
    (archive,) = (tmp_path / "out").iterdir()
    assert archive.stat().st_mode & 0o777 == 0o600
    with tarfile.open(
        fileobj=io.BytesIO(subprocess.check_output(["age", "-d", "-i", tmp_path / "key", archive]))
    ) as tar:
        manifest, dump = json.load(tar.extractfile("manifest.json")), tar.extractfile("databases.sql.gz").read()
    assert (manifest["format"], manifest["server"]) == (1, "11.8")
    assert manifest["sha256"] == {"databases.sql.gz": hashlib.sha256(dump).hexdigest()}
    assert {*manifest["databases"]} >= {"fournines", "keystone", "nova", "nova_api", "nova_cell0", "barbican"}
    assert {*gzip.decompress(dump).decode().split()} >= {"--single-transaction", *manifest["databases"]}
    assert 0 <= json.loads(job("age").stdout)["age"] < 3600


def test_retention_deletes_only_this_hosts_oldest(cloud, job, tmp_path):
    others = old_archives(cloud, tmp_path, 2001, host="other")
    oldest, newest = old_archives(cloud, tmp_path, 2001, 2002), old_archives(cloud, tmp_path, 2003)
    job("take")
    left = {*(tmp_path / "out").iterdir()}
    assert (len(left), left & (others | oldest | newest)) == (3, others | newest)


def test_the_new_archive_survives_a_clock_that_was_set_back(cloud, job, tmp_path):
    future = old_archives(cloud, tmp_path, 2998, 2999)
    job("take")
    assert len({*(tmp_path / "out").iterdir()} - future) == 1


@pytest.mark.parametrize(
    ("fault", "cause"),
    [
        ({"dump": "echo half; echo 'Lost connection' >&2; exit 2"}, "Lost connection"),
        ({"dump": "head -c 1M /dev/urandom", "recipients": ["age1" + "q" * 58]}, "recipient"),
    ],
)
def test_a_failed_run_leaves_no_archive_and_deletes_none(cloud, job, tmp_path, fault, cause):
    old = old_archives(cloud, tmp_path, 2001, 2002, 2003)
    failed = job("take", **fault)
    assert failed.returncode == 1
    assert cause in failed.stderr
    assert "Traceback" not in failed.stderr
    assert {*(tmp_path / "out").iterdir()} == old


def test_controllers_start_one_after_another(cloud, tmp_path):
    for index, start in enumerate(("23:00", "23:10", "23:20")):
        assert f"OnCalendar={start} UTC" in rendered(cloud, tmp_path, index)["fournines-backup.timer"]


def test_an_ssh_key_is_a_recipient(cloud, tmp_path):
    (tmp_path / "public").write_text("\ufeff# operators\r\n\r\nssh-ed25519 AAAAC3Nz+/= someone's $key\r\n")
    assert json.loads(rendered(cloud, tmp_path)["backup.json"])["recipients"] == ["ssh-ed25519 AAAAC3Nz+/="]


@pytest.mark.parametrize("empty", [False, True])
def test_a_private_key_or_an_empty_file_is_refused(cloud, tmp_path, empty):
    (tmp_path / "public").write_text("" if empty else (tmp_path / "key").read_text())
    with pytest.raises(NinesError) as caught:
        rendered(cloud, tmp_path)
    assert caught.value.code == "SERVICE-FILE-UNUSABLE"
    assert "AGE-SECRET" not in caught.value.message


@pytest.mark.parametrize(
    ("options", "key"),
    [("{}", "recipients_file"), *((f"{{folder: {bad}}}", "folder") for bad in ("here", "/", "/a/../b", '"/a b%h"'))],
)
def test_bad_options_are_refused(options, key):
    with pytest.raises(NinesError, match=key):
        edited(f"services.backup={options}")


def test_status_reports_each_stale_controller(cloud):
    facts = {"a": {"age": 3600}, "b": {"age": 30 * 3600}, "c": {"age": None}, "unreachable": {}}
    found = list(BACKUP.remarks(cloud, {"backup": facts}))
    assert [(each.code, each.trouble) for each in found] == [*[("BACKUP-STALE", True)] * 2, ("BACKUP-AGE", False)]
    assert "1.0 h" in found[-1].text
