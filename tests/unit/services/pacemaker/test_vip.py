"""The VIP resource agent, run with fake commands that record their arguments."""

from __future__ import annotations

import os
import subprocess
from pathlib import Path

import pytest

from fournines.programs import path_of

AGENT = path_of("vip.sh")


@pytest.mark.parametrize(("unfit", "forwarded"), [("alone", False), ("loss", True), ("", True)])
def test_stop_requests_forwarding_unless_the_host_is_isolated(tmp_path: Path, unfit: str, forwarded: bool) -> None:
    """Packets forwarded to an unreachable host are lost, so its clients would hang instead of being reset."""
    fakes = {
        "ip": 'case "$*" in *show*) echo "2: eth0    inet 10.0.0.10/24" ;; esac',
        "nft": "cat > /dev/null",
        "attrd_updater": f"""case "$*" in *query*) echo 'name="unfit" host="c1" value="{unfit}"' ;; esac""",
    }
    for name, script in fakes.items():
        (tmp_path / name).write_text(f'#!/bin/sh\necho {name} "$*" >> {tmp_path}/calls\n{script}\n')
        (tmp_path / name).chmod(0o755)
    environment = {
        "PATH": f"{tmp_path}:{os.environ['PATH']}",
        "OCF_RESKEY_ip": "10.0.0.10",
        "OCF_RESKEY_cidr_netmask": "24",
    }
    subprocess.run(["bash", AGENT, "stop"], env=environment, check=True, capture_output=True)
    calls = (tmp_path / "calls").read_text()
    assert "ip address delete 10.0.0.10/24 dev eth0" in calls
    assert ("--name vip-left --update" in calls) is forwarded
