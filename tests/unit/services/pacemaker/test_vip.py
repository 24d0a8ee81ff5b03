"""The agent of the VIP, with the commands of its host replaced by such that note what they were asked."""

from __future__ import annotations

import os
import subprocess
from pathlib import Path

import pytest

from fournines.services.onhost import host_starts

AGENT = Path(host_starts.__file__).with_name("vip.sh")


@pytest.mark.parametrize(("unfit", "asked"), [("alone", False), ("loss", True), ("", True)])
def test_the_next_holder_asks_whom_it_left_unless_nobody_reaches_that_one(
    tmp_path: Path, unfit: str, asked: bool
) -> None:
    """Clients with a connection to a host behind a dead cable waited for it, and were not reset."""
    does = {
        "ip": 'case "$*" in *show*) echo "2: eth0    inet 10.0.0.10/24" ;; esac',
        "nft": "cat > /dev/null",
        "attrd_updater": f"""case "$*" in *query*) echo 'name="unfit" host="c1" value="{unfit}"' ;; esac""",
    }
    for name, script in does.items():
        (tmp_path / name).write_text(f'#!/bin/sh\necho {name} "$*" >> {tmp_path}/asked\n{script}\n')
        (tmp_path / name).chmod(0o755)
    environment = {
        "PATH": f"{tmp_path}:{os.environ['PATH']}",
        "OCF_RESKEY_ip": "10.0.0.10",
        "OCF_RESKEY_cidr_netmask": "24",
    }
    subprocess.run(["bash", AGENT, "stop"], env=environment, check=True, capture_output=True)
    done = (tmp_path / "asked").read_text()
    assert "ip address delete 10.0.0.10/24 dev eth0" in done
    assert ("--name vip-left --update" in done) is asked
