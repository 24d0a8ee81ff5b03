"""What was deleted long ago leaves the database: OpenStack itself keeps it for ever."""

from __future__ import annotations

import datetime as dt
import os
import shlex
import subprocess
from pathlib import Path

import pytest

from fournines.model import Cloud
from fournines.model.resources import File, Unit
from fournines.services import catalogue
from fournines.services.openstack.common.database import KEPT_DAYS
from fournines.state import Vault


def purge(cloud: Cloud, vault: Vault, service: str) -> str:
    """The shell command that a timer of the service starts, as systemd reads it."""
    found = list(catalogue()[service].resources(cloud, cloud.services[service].hosts[0], vault))
    assert f"{service}-purge.timer" in {each.name for each in found if isinstance(each, Unit)}
    files = {each.path: each.content for each in found if isinstance(each, File)}
    lines = files[f"/etc/systemd/system/{service}-purge.service"].splitlines()
    (line,) = (line.removeprefix("ExecStart=") for line in lines if line.startswith("ExecStart="))
    shell, option, command = shlex.split(line.replace("$$", "$").replace("%%", "%"))
    assert (shell, option) == ("/bin/sh", "-c")
    return command


def run(command: str, tmp_path: Path, program: str, ends: int = 0) -> tuple[int, list[str]]:
    """How the command ends where `program` ends so, and what that one was told."""
    (tmp_path / program).write_text(f'#!/bin/sh\nprintf "%s\\n" "$@" >{tmp_path}/told\nexit {ends}\n')
    (tmp_path / program).chmod(0o755)
    done = subprocess.run(["sh", "-c", command], env={"PATH": f"{tmp_path}:{os.environ['PATH']}"}, check=False)
    return done.returncode, (tmp_path / "told").read_text().splitlines()


@pytest.mark.parametrize("service", ["cinder", "glance", "heat"])
def test_each_service_is_told_for_how_long_to_keep_it(cloud: Cloud, vault: Vault, tmp_path: Path, service: str) -> None:
    ended, told = run(purge(cloud, vault, service), tmp_path, f"{service}-manage")
    assert ended == 0
    assert str(KEPT_DAYS) in told


@pytest.mark.parametrize(("ends", "fails"), [(0, False), (1, False), (255, True)])
def test_nova_is_told_a_date_and_may_have_removed_something(
    cloud: Cloud, vault: Vault, tmp_path: Path, ends: int, fails: bool
) -> None:
    ended, told = run(purge(cloud, vault, "nova"), tmp_path, "nova-manage", ends)
    assert bool(ended) == fails
    before = dt.date.fromisoformat(told[told.index("--before") + 1])
    assert KEPT_DAYS - 1 <= (dt.datetime.now(dt.UTC).date() - before).days <= KEPT_DAYS + 1
