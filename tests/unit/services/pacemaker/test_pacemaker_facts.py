"""What Pacemaker could not do when the next host dies, by what crm_mon prints."""

from __future__ import annotations

import json
import subprocess
import sys
from pathlib import Path
from typing import Any

import pytest

from fournines.model import Cloud
from fournines.programs import on_host
from fournines.services import catalogue

# As crm_mon printed it, attributes that nobody asks for aside.
SAID = """<pacemaker-result>
  <summary>
    <current_dc present="true" name="c1" with_quorum="{quorate}"/>
    <cluster_options stonith-enabled="{fencing}" maintenance-mode="{maintenance}"/>
  </summary>
  <nodes>
    <node name="c1" online="true" standby="false" unclean="false"/>
    <node name="c2" online="{c2}" standby="false" unclean="false"/>
  </nodes>
  <resources>
    <resource id="vip" resource_agent="ocf:fournines:vip" role="Started" failed="false"/>
    <resource id="fence-c1" resource_agent="stonith:fence_bmc" role="{fence_c1}" failed="false"/>
    <resource id="fence-c2" resource_agent="stonith:fence_bmc" role="Started" failed="false"/>
    <resource id="fence-g1" resource_agent="stonith:fence_bmc" role="Started" failed="{g1_failed}"/>
  </resources>
</pacemaker-result>"""
WELL = {
    "quorate": "true",
    "fencing": "true",
    "maintenance": "false",
    "c2": "true",
    "fence_c1": "Started",
    "g1_failed": "false",
}


def facts(folder: Path, **changed: str) -> dict[str, Any]:
    doubles = {
        "crm_mon": f"cat <<'END'\n{SAID.format(**WELL | changed)}\nEND",
        "crm_node": "echo c1",
        "ip": "echo '[]'",
    }
    for name, script in doubles.items():
        (folder / name).write_text(f"#!/bin/sh\n{script}\n")
        (folder / name).chmod(0o755)
    argv = [sys.executable, "-c", on_host("pacemaker_facts.py"), "10.0.0.10"]
    env = {"PATH": f"{folder}:/usr/bin:/bin"}
    return json.loads(subprocess.run(argv, env=env, capture_output=True, text=True, check=False).stdout)


@pytest.mark.parametrize(
    ("changed", "unfenced", "idle"),
    [
        ({}, [], []),
        ({"fence_c1": "Stopped", "g1_failed": "true"}, ["c1", "g1"], []),
        ({"fence_c1": "Stopped", "c2": "false"}, [], []),
        ({"fence_c1": "Stopped", "quorate": "false"}, [], []),
        ({"maintenance": "true", "fencing": "false"}, [], ["maintenance-mode=true", "stonith-enabled=false"]),
    ],
    ids=["well", "BMCs do not answer", "nobody else is there", "without quorum nothing runs", "left so by somebody"],
)
def test_what_it_cannot_do(tmp_path: Path, changed: dict[str, str], unfenced: list[str], idle: list[str]) -> None:
    said = facts(tmp_path, **changed)
    assert (said["unfenced"], said["idle"]) == (unfenced, idle)


def test_status_tells_it(cloud: Cloud) -> None:
    said = {"c1": {"unfenced": ["g1"], "idle": []}, "c2": {"unfenced": ["g1"], "idle": ["maintenance-mode=true"]}}
    remarks = list(catalogue()["pacemaker"].remarks(cloud, {"pacemaker": {**said, "c3": {}}}))
    assert all(each.trouble for each in remarks)
    fence, mode = (each.text for each in remarks)
    assert fence.startswith("pacemaker cannot fence g1: ")
    assert mode.endswith("crm_attribute --name maintenance-mode --delete, on a controller")
