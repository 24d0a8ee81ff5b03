"""An unfinished restore blocks every deployment but its own, also in a cloud without `services.backup`."""

import subprocess

import pytest
from edited_cloud import edited

from fournines.deploy.stages import stages
from fournines.model import find_cloud
from fournines.ops.restore.run import resumable
from fournines.services.backup.onhost.database_restore import MARKER
from fournines.state import Vault

EXTERNAL = "services.galera={strategy: external, address: db.example.net, user: dba, password_file: %s}"


def checks(deployed):
    """Those that are evaluated: their host has a part in their stage."""
    return [it for stage in deployed for it in stage.preflight_checks if it.host in {p.host for p in stage.parts}]


def reads_marker(check):
    return MARKER in getattr(check.found, "argv", ())


@pytest.fixture(params=["lab", "pair", "cells", "external"])
def cloud(request, tmp_path):
    if request.param != "external":
        return edited(file=find_cloud(request.param))
    (password := tmp_path / "password").write_text("secret\n")
    return edited(EXTERNAL % password, file=find_cloud("lab"))


def test_each_controller_is_checked_except_by_the_restore(cloud, tmp_path):
    assert "backup" not in cloud.services
    deployed = stages(cloud, Vault(tmp_path / "vault"))
    blocking = list(filter(reads_marker, checks(deployed)))
    assert [each.host for each in blocking] == [host.name for host in cloud.having("control")]
    assert not any(each.advisory for each in blocking)
    assert checks(map(resumable, deployed)) == [each for each in checks(deployed) if each not in blocking]

    marker = tmp_path / "restoring"
    argv = [str(marker) if word == MARKER else word for word in blocking[0].found.argv]
    assert subprocess.run(argv, capture_output=True, check=False).returncode == 1
    marker.touch()
    assert b"restore" in subprocess.check_output(argv)
