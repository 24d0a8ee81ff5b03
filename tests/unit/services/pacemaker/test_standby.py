"""Standby must do nothing on hosts outside the cluster, because healing a drill runs it on them too."""

from __future__ import annotations

import subprocess
from pathlib import Path

import pytest

from fournines.services.pacemaker import service as pacemaker


@pytest.mark.parametrize("on", [True, False])
@pytest.mark.parametrize("member", [True, False])
def test_standby_affects_only_members(on: bool, member: bool, tmp_path: Path) -> None:
    for name in ("crm_attribute", "crm_node", "crm_resource"):
        (tmp_path / name).write_text(f'#!/bin/sh\necho "{name} $*" >> {tmp_path}/calls\n')
        (tmp_path / name).chmod(0o755)
    drop_in = tmp_path / "fournines.conf"
    if member:
        drop_in.touch()
    argv = [word.replace(pacemaker._DROP_IN, str(drop_in)) for word in pacemaker.standby(on).argv]  # pyright: ignore[reportPrivateUsage]
    subprocess.run(argv, check=True, timeout=60, env={"PATH": f"{tmp_path}:/usr/bin:/bin"})
    calls = (tmp_path / "calls").read_text() if (tmp_path / "calls").exists() else ""
    assert ("--name standby" in calls) is member
    assert ("--wait" in calls) is member
