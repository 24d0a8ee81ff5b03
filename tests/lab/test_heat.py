"""Heat, the example of an added service: naming it in the cloud file is enough."""

from __future__ import annotations

import os

import pytest
from running_lab import RunningLab

pytestmark = [
    pytest.mark.lab,
    pytest.mark.timeout(1800),
    pytest.mark.skipif(os.geteuid() != 0, reason="a lab needs root: namespaces, mounts and cgroups"),
    pytest.mark.heat,
]


def test_heat_creates_a_stack(lab: RunningLab):
    (heat,) = (trip for trip in lab.json("verify")["verified"] if trip["service"] == "heat")
    assert heat["ok"], heat["detail"]
