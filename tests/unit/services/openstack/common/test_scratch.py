"""Disk images left by a killed daemon are removed at its next start."""

from __future__ import annotations

import shlex
import subprocess
from pathlib import Path

import pytest

from fournines.model import Cloud
from fournines.model.resources import File
from fournines.services import catalogue
from fournines.state import Vault


@pytest.mark.parametrize(
    ("service", "unit", "folder"),
    [
        ("cinder", "cinder-volume", "/var/lib/cinder/conversion"),
        ("nova-compute", "nova-compute", "/var/lib/nova/instances/snapshots"),
    ],
)
def test_the_scratch_folder_is_emptied_before_start(
    cloud: Cloud, vault: Vault, tmp_path: Path, service: str, unit: str, folder: str
) -> None:
    files = catalogue()[service].resources(cloud, cloud.services[service].hosts[0], vault)
    path = f"/etc/systemd/system/{unit}.service"
    text = next(each.content for each in files if isinstance(each, File) and each.path == path)
    (line,) = (line for line in text.splitlines() if line.startswith("ExecStartPre=") and folder in line)
    here = tmp_path / "scratch"
    (here / "tmp1").mkdir(parents=True)
    (here / "tmp1/disk").write_text("of a guest")
    (here / "tmp2").write_text("of a volume")
    command = shlex.split(line.removeprefix("ExecStartPre=").removeprefix("-"))
    subprocess.run([str(here) if word == folder else word for word in command], check=True)
    assert list(tmp_path.iterdir()) == [here]
    assert not list(here.iterdir())
