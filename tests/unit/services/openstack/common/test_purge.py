"""The daily purge of soft-deleted rows."""

from __future__ import annotations

import datetime as dt
import os
import shlex
import sqlite3
import subprocess
from contextlib import closing
from pathlib import Path

import pytest

from fournines.model import Cloud, load
from fournines.model.resources import File, Unit
from fournines.services import catalogue
from fournines.services.openstack.common.database import RETENTION_DAYS
from fournines.state import Vault


def purge(cloud: Cloud, vault: Vault, service: str) -> str:
    """The shell command of the service's purge timer, after systemd's unescaping."""
    found = list(catalogue()[service].resources(cloud, cloud.services[service].hosts[0], vault))
    assert f"{service}-purge.timer" in {each.name for each in found if isinstance(each, Unit)}
    files = {each.path: each.content for each in found if isinstance(each, File)}
    lines = files[f"/etc/systemd/system/{service}-purge.service"].splitlines()
    (line,) = (line.removeprefix("ExecStart=") for line in lines if line.startswith("ExecStart="))
    shell, option, command = shlex.split(line.replace("$$", "$").replace("%%", "%"))
    assert (shell, option) == ("/bin/sh", "-c")
    return command


def run(command: str, tmp_path: Path, program: str, exit_status: int = 0) -> tuple[int, list[str]]:
    """Runs the command with a fake `program`. Returns the command's exit status and the fake's arguments."""
    (tmp_path / program).write_text(f'#!/bin/sh\nprintf "%s\\n" "$@" >{tmp_path}/arguments\nexit {exit_status}\n')
    (tmp_path / program).chmod(0o755)
    done = subprocess.run(["sh", "-c", command], env={"PATH": f"{tmp_path}:{os.environ['PATH']}"}, check=False)
    return done.returncode, (tmp_path / "arguments").read_text().splitlines()


@pytest.mark.parametrize("service", ["cinder", "glance", "heat"])
def test_the_purge_gets_the_retention_period(cloud: Cloud, vault: Vault, tmp_path: Path, service: str) -> None:
    status, arguments = run(purge(cloud, vault, service), tmp_path, f"{service}-manage")
    assert status == 0
    assert str(RETENTION_DAYS) in arguments


@pytest.mark.parametrize(("exit_status", "fails"), [(0, False), (1, False), (255, True)])
def test_nova_gets_a_date_and_may_exit_with_1(
    cloud: Cloud, vault: Vault, tmp_path: Path, exit_status: int, fails: bool
) -> None:
    status, arguments = run(purge(cloud, vault, "nova"), tmp_path, "nova-manage", exit_status)
    assert bool(status) == fails
    before = dt.date.fromisoformat(arguments[arguments.index("--before") + 1])
    assert RETENTION_DAYS - 1 <= (dt.datetime.now(dt.UTC).date() - before).days <= RETENTION_DAYS + 1


@pytest.mark.parametrize(
    ("service", "words", "child", "parent"),
    [
        ("keystone", "trust_flush", "trust_role (trust_id)", "trust (id)"),
        ("masakari", "db purge --age_in_days 90", "vmoves (notification_uuid)", "notifications (notification_uuid)"),
    ],
)
def test_trusts_and_notifications_go_with_the_rows_that_refer_to_them(
    vault: Vault, tmp_path: Path, service: str, words: str, child: str, parent: str
) -> None:
    lab = (Path(__file__).parents[5] / "clouds/lab.yaml").read_text()
    (tmp_path / "cloud.yaml").write_text(f"{lab}services: {{masakari: {{}}}}\n")
    upstream, orphans = purge(load(tmp_path / "cloud.yaml", catalogue()), vault, service).split(" && ")
    assert upstream == f"{service}-manage {words}"
    with closing(sqlite3.connect(":memory:")) as db:
        for table, rows in ((child, "('live'), ('purged')"), (parent, "('live')")):
            db.executescript(f"CREATE TABLE {table}; INSERT INTO {table} VALUES {rows}")
        db.execute(run(orphans, tmp_path, "python3")[1][-1])
        assert db.execute(f"SELECT * FROM {child.split()[0]}").fetchall() == [("live",)]
