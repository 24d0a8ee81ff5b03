"""DRBD's fence handler sees Pacemaker 3's node states in the words that it knows."""

import os
import subprocess

import pytest

from fournines.programs import on_host


@pytest.mark.parametrize(
    ("printed", "seen"),
    [
        (
            '<node_state id="2" in_ccm="1798677386" crmd="1798677380">',
            '<node_state id="2" in_ccm="true" crmd="online">',
        ),
        ('<node_state id="2" in_ccm="0" crmd="0">', '<node_state id="2" in_ccm="false" crmd="offline">'),
        ('<node_state id="2" in_ccm="10" crmd="0">', '<node_state id="2" in_ccm="true" crmd="offline">'),
        ('<nvpair id="2" crmd="0"/>', '<nvpair id="2" crmd="0"/>'),
    ],
)
def test_node_states_are_translated_and_a_failure_stays_one(tmp_path, printed, seen):
    programs = {"cibadmin": 'echo "$1"; exit 21', "handler": 'cibadmin "$1"'}
    for name, body in programs.items():
        (tmp_path / name).write_text(f"#!/bin/bash\n{body}\n")
        (tmp_path / name).chmod(0o755)
    env = {"PATH": f"{tmp_path}:{os.defpath}", "NINES_FENCE_PEER": str(tmp_path / "handler")}
    argv = ["bash", "-c", on_host("drbd_fence_peer.sh"), "bash", printed]
    done = subprocess.run(argv, env=env, capture_output=True, text=True, check=False)
    assert (done.stdout.strip(), done.returncode) == (seen, 21)
