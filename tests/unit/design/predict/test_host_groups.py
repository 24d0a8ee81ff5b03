"""Common-cause groups of hosts with mixed roles, and the public VIP's dependency on Open vSwitch."""

from __future__ import annotations

from dataclasses import replace
from pathlib import Path

from public_vips import ON_EXTERNAL, ON_PUBLIC, lab_with

from fournines.design.predict.analysis import analyse
from fournines.design.predict.groups import host_groups
from fournines.model import Cloud

CONVERGED = ("roles: [control]", "roles: [control, network]")


def spofs(cloud: Cloud, visible: str) -> tuple[str, ...]:
    return next(each for each in analyse(cloud) if each.visible.name == visible).structure.spofs


def test_an_extra_role_keeps_the_common_cause(tmp_path: Path) -> None:
    lab = lab_with(tmp_path)
    mixed = lab.with_hosts([replace(lab.host("g2"), roles=frozenset({"compute", "network"}))])
    assert host_groups(mixed) == {**host_groups(lab), "network hosts": {"n1", "n2", "g2"}}
    assert "all compute hosts at once" in spofs(mixed, "create-guest")


def test_a_host_suffers_the_common_cause_of_each_of_its_roles(tmp_path: Path) -> None:
    found = [each for each in spofs(lab_with(tmp_path, CONVERGED), "token") if "hosts" in each]
    assert found == ["all control hosts at once", "all hosts at once", "all network hosts at once"]


def test_a_public_vip_on_the_external_bridge_needs_open_vswitch(tmp_path: Path) -> None:
    cause = "all of openvswitch at once"
    assert cause in spofs(lab_with(tmp_path, CONVERGED, *ON_EXTERNAL), "token")
    assert cause not in spofs(lab_with(tmp_path, CONVERGED, *ON_PUBLIC), "token")
    assert cause not in spofs(lab_with(tmp_path, *ON_EXTERNAL), "token"), "these controllers have no bridge"
