"""Conditions that would prevent recovery from a host failure, as parsed from crm_mon."""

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

# Real crm_mon output, without unused attributes.
CRM_MON = """<pacemaker-result>
  <summary>
    <current_dc present="true" name="c1" with_quorum="{quorate}"/>
    <cluster_options stonith-enabled="{fencing}" maintenance-mode="{maintenance}"/>
  </summary>
  <nodes>
    <node name="c1" online="true" standby="false" unclean="false"/>
    <node name="c2" online="{c2}" standby="{standby}" pending="{pending}" unclean="false"/>
  </nodes>
  <resources>
    <resource id="vip" resource_agent="ocf:fournines:vip" role="Started" failed="false"/>
    <resource id="fence-c1" resource_agent="stonith:fence_bmc" role="{fence_c1}" failed="false"/>
    <resource id="fence-c2" resource_agent="stonith:fence_bmc" role="Started" failed="false"/>
    <resource id="fence-g1" resource_agent="stonith:fence_bmc" role="Started" failed="{g1_failed}"/>
  </resources>
</pacemaker-result>"""
HEALTHY = {
    "quorate": "true",
    "fencing": "true",
    "maintenance": "false",
    "c2": "true",
    "standby": "false",
    "pending": "false",
    "fence_c1": "Started",
    "g1_failed": "false",
}


def facts(folder: Path, **changed: str) -> dict[str, Any]:
    doubles = {
        "crm_mon": f"cat <<'END'\n{CRM_MON.format(**HEALTHY | changed)}\nEND",
        "crm_node": "echo c1",
        "crm_attribute": f"echo {changed['attribute']}" if changed.get("attribute") else "exit 105",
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
    ids=["healthy", "BMCs unreachable", "only one node online", "no quorum", "recovery disabled"],
)
def test_unfenced_hosts_and_disabling_options(
    tmp_path: Path, changed: dict[str, str], unfenced: list[str], idle: list[str]
) -> None:
    reported = facts(tmp_path, **changed)
    assert (reported["unfenced"], reported["idle"]) == (unfenced, idle)


@pytest.mark.parametrize(
    ("pending", "attribute", "standby"),
    [("false", "", ["c2"]), ("true", "", []), ("true", "off", []), ("true", "on", ["c2"])],
)
def test_a_joining_node_is_in_standby_only_by_its_attribute(tmp_path, pending, attribute, standby):
    assert facts(tmp_path, standby="true", pending=pending, attribute=attribute)["standby"] == standby


def test_status_reports_them(cloud: Cloud) -> None:
    reported = {"c1": {"unfenced": ["g1"], "idle": []}, "c2": {"unfenced": ["g1"], "idle": ["maintenance-mode=true"]}}
    remarks = list(catalogue()["pacemaker"].status_lines(cloud, {"pacemaker": {**reported, "c3": {}}}))
    assert all(each.trouble for each in remarks)
    fence, mode = remarks
    assert (fence.code, mode.code) == ("PACEMAKER-CANNOT-FENCE", "PACEMAKER-RECOVERY-DISABLED")
    assert "g1" in fence.text
    assert "crm_attribute --name maintenance-mode --delete" in mode.text
