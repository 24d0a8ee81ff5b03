"""Real hosts run upstream's programs, with only the patches that correctness requires."""

from __future__ import annotations

import re
from dataclasses import replace

import pytest
from real_hosts import files, resources

from fournines.deploy import stages
from fournines.model.resources import Absent, Unit
from fournines.services import catalogue

RESOURCE_PATCHES = (
    *("LazyLoader", "EVENTLET_NO_GREENDNS", "query_monitors_directly", "ProcessLauncher"),
    *("neutron-parent", "gc.freeze", "BASH_ENV"),
)
HOSTS = ("ctl1", "sto1", "cmp01")
NINES_ITSELF = "/usr/local/lib/fournines/sources.json"
"""The status exporter's copy of nines, which no daemon of OpenStack loads."""


@pytest.mark.parametrize("mark", RESOURCE_PATCHES)
def test_resource_patches_are_only_in_labs(cloud, metal, vault, mark):
    assert any(mark in text for host in ("c1", "n1", "g1") for text in files(cloud, vault, host).values())
    real = metal()
    found = {path for host in HOSTS for path, text in files(real, vault, host).items() if mark in text}
    assert found <= {NINES_ITSELF}


def test_daemons_start_from_debians_programs(metal, vault):
    rendered = files(metal(), vault)
    for unit, program in {
        "neutron-workers": "neutron-rpc-server",
        "neutron-periodic-workers": "neutron-periodic-workers",
        "cinder-volume": "cinder-volume",
    }.items():
        assert re.search(r"^ExecStart=(\S+)", rendered[f"/etc/systemd/system/{unit}.service"], re.M)[1] == (
            f"/usr/bin/{program}"
        )


def test_programs_are_self_contained_and_there_is_no_fork_server(metal, vault):
    cloud = metal()
    assert "neutron-parent" not in {stage.name for stage in stages.stages(cloud, vault)}
    for host in HOSTS:
        for path, text in files(cloud, vault, host).items():
            if path.endswith(".py") or text.startswith("#!/usr/bin/python3"):
                compile(text, path, "exec")
                for module in re.findall(r"^from (fournines\S*) import", text, re.M):
                    assert f"_bundle('{module}" in text, path


def test_what_earlier_releases_installed_is_removed(metal, vault):
    absent = [each.path for each in resources(metal(), vault, "ctl1") if isinstance(each, Absent)]
    ours, modules = "/usr/local/lib/fournines", "/usr/lib/python3/dist-packages"
    programs = ("neutron_workers.py", "cinder_volume.py", "neutron_parent.py", "neutron/privsep-helper", "sst-shell")
    assert {*(f"{ours}/{name}" for name in programs), "/etc/systemd/system/neutron-parent.service"} <= {*absent}
    assert absent.index(f"{modules}/fournines_later.pth") < absent.index(f"{modules}/fournines_later.py")


def test_drills_and_outlier_ejection_know_the_units_that_neutron_has(cloud, metal, vault):
    more = replace(cloud.services["neutron"], options={"rpc_workers": 2})
    lab_with_more = replace(cloud, services={**cloud.services, "neutron": more})
    neutron = catalogue()["neutron"]
    for each, count in ((cloud, 2), (lab_with_more, 3), (metal(), 3)):
        declared = neutron.resources(each, each.services["neutron"].hosts[0], vault)
        assert tuple(one.name for one in declared if isinstance(one, Unit)) == neutron.units(each)
        assert len(neutron.units(each)) == count
