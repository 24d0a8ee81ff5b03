"""Every certificate of every service outlasts day 397, and none needs a restart for that."""

from __future__ import annotations

import json
from pathlib import Path

import pytest
from edited_cloud import edited

from fournines.deploy.stages import renewal, stages
from fournines.model.resources import File, Unit
from fournines.services import inspection, service_as
from fournines.services.protocols import Networked
from fournines.services.tls import RENEWAL_CONFIG, RENEWAL_JOB


def check(cloud, vault):
    """Returns the names of the certificates that last as long as the CA."""
    deployed = stages(cloud, vault)
    lasting = set()
    for host in cloud.hosts:
        own = [each for stage in deployed for part in stage.parts if part.host == host.name for each in part.resources]
        files = {each.path: each.content for each in own if isinstance(each, File)}
        units = {each.name: each for each in own if isinstance(each, Unit)}
        here = [name for name, placement in cloud.services.items() if host in placement.hosts]
        declared = [one for name in here for one in service_as(cloud, name, Networked).certificates(cloud, host)]
        assert {path for path, text in files.items() if "CERTIFICATE(" in text} == {one.path for one in declared}
        lasting |= {one.name for one in declared if not one.renewed}
        renewed = {one.path for one in declared if one.renewed}
        config = json.loads(files.get(RENEWAL_CONFIG, '{"files": {}, "units": []}'))
        assert set(config["files"]) == renewed
        assert (f"{RENEWAL_JOB}.timer" in units) == ("renewal" in inspection.checks(cloud, host)) == bool(renewed)
        assert not any(renewed.intersection(unit.reads) for unit in units.values())
        reloaded = [unit for unit in units.values() if renewed.intersection(unit.reload_reads)]
        assert {each["name"] for each in config["units"]} == {unit.name for unit in reloaded}
        for unit in reloaded:
            lines = files.get(f"/etc/systemd/system/{unit.name}", "").splitlines()
            assert not unit.reload_interrupts
            assert not any(line.startswith("ExecReload=") and "restart" in line for line in lines), unit.name
    return lasting


def test_with_every_service(cloud, vault):
    assert check(cloud, vault) == {"log-sender", "log-collector"}


@pytest.mark.parametrize(
    ("file", "changes", "lasting"),
    [
        ("ovn.yaml", ["internal={tls: true}"], set()),
        ("cells.yaml", [], set()),
        ("pair.yaml", ["services.corosync={tie_breaker: s3}"], {"qnetd", "qdevice"}),
    ],
)
def test_with_other_designs(vault, file, changes, lasting):
    assert check(edited(*changes, file=Path(__file__).parents[3] / "clouds" / file), vault) == lasting


def test_a_rotation_without_a_controller_restarts_no_voter(vault):
    cloud = edited("services.corosync={tie_breaker: s3}", file=Path(__file__).parents[3] / "clouds/pair.yaml")
    parts = [part for stage in renewal(cloud, vault, {"c1", "s3"}) for part in stage.parts]
    units = {each.name for part in parts for each in part.resources if isinstance(each, Unit)}
    assert "haproxy.service" in units
    assert not units & {"corosync-qnetd.service", "corosync-qdevice.service"}
