import re

import pytest

from fournines.cli.clouds import load
from fournines.ops.maintain.decommission import heartbeat_expiry
from fournines.services import catalogue
from fournines.state import State


@pytest.mark.parametrize(("host", "service"), [("g1", "neutron"), ("n1", "neutron"), ("g1", "nova"), ("c1", "cinder")])
def test_remove_waits_until_the_next_apply_forgets_the_host(monkeypatch, tmp_path, host, service):
    monkeypatch.setenv("NINES_STATE", str(tmp_path))
    cloud = load("lab")
    steps = catalogue()[service].steps(cloud, State(cloud.name).vault())
    (done,) = (each.done for each in steps if "undeclared hosts" in each.name)
    ages = re.findall(r"INTERVAL (\d+) SECOND", f"{done.argv} {done.stdin}")
    assert heartbeat_expiry(cloud, host) >= max(map(int, ages))
