"""Errors in a cloud file's public VIP, with their positions."""

from __future__ import annotations

from pathlib import Path

import pytest
from public_vips import ON_EXTERNAL, ON_MANAGEMENT, ON_PUBLIC, VIP6, lab_file, lab_with

from fournines.errors import SpecError
from fournines.model import load
from fournines.services import catalogue

RACK = "cidr: 10.71.5.0/24, racks: {r3: {cidr: 10.71.6.0/24}}"


@pytest.mark.parametrize(
    ("changes", "code", "at"),
    [
        ((*ON_MANAGEMENT, *ON_EXTERNAL), "FILE-MISPLACED-KEY", "vip: 10.71.3.10"),
        ((("3.0/24", "3.0/24, public_vip: 10.71.3.9"),), "FILE-MISPLACED-KEY", "public_vip"),
        ((*ON_MANAGEMENT, ("10.71.0.9", "10.71.3.9")), "FILE-BAD-ADDRESS", "10.71.3.9"),
        ((*ON_MANAGEMENT, ("10.71.0.9", "10.71.0.255")), "FILE-BAD-ADDRESS", "10.71.0.255"),
        ((*ON_MANAGEMENT, ("10.71.0.9", "10.71.0.10")), "FILE-ADDRESS-CONFLICT", "10.71.0.10}"),
        ((*ON_MANAGEMENT, ("10.71.0.9", "10.71.0.1")), "FILE-ADDRESS-CONFLICT", "10.71.0.1}"),
        ((*ON_MANAGEMENT, ("10.71.0.9", "10.71.0.32")), "FILE-ADDRESS-CONFLICT", "10.71.0.32"),
        (
            (*ON_EXTERNAL, ("3.10", "3.110, floating: [10.71.3.100, 10.71.3.200]")),
            "FILE-ADDRESS-CONFLICT",
            "10.71.3.110",
        ),
        (ON_PUBLIC[:1], "FILE-MISSING-KEY", "networks:"),
        (
            (*ON_PUBLIC, ("cidr: 10.71.5.0/24", RACK), ("10.71.5.[11-13]", "10.71.6.[11-13]")),
            "FILE-BAD-ADDRESS",
            "10.71.6.[",
        ),
        ((*ON_PUBLIC, ('cidr6: "fd71:5::/64", ', "")), "FILE-MISSING-KEY", "vip6"),
        ((*ON_PUBLIC, (VIP6, "fd71:6::10")), "FILE-BAD-ADDRESS", '"fd71:6::10'),
        ((*ON_PUBLIC, (VIP6, f"{VIP6}%eth0")), "FILE-BAD-ADDRESS", f'"{VIP6}'),
        ((*ON_PUBLIC, (VIP6, "fd71:5::1")), "FILE-ADDRESS-CONFLICT", '"fd71:5::1"'),
        ((*ON_PUBLIC, ("vip: 10.71.5.10, ", "")), "FILE-MISPLACED-KEY", "vip6"),
    ],
)
def test_error_and_position(tmp_path: Path, changes: tuple[tuple[str, str], ...], code: str, at: str) -> None:
    file = lab_file(tmp_path, *changes)
    with pytest.raises(SpecError) as caught:
        load(file, catalogue())
    lines = file.read_text().splitlines()
    places = [each.message.split(":")[1:3] for each in caught.value.failures if each.code == code]
    assert any(lines[int(line) - 1][int(column) - 1 :].startswith(at) for line, column in places), caught.value.message


def test_vip6_alone_joins_the_internal_vip(tmp_path: Path) -> None:
    cloud = lab_with(tmp_path, ("vip: 10.71.0.10", 'vip: 10.71.0.10, cidr6: "fd71::/64", vip6: "fd71::10"'))
    assert cloud.public_address == cloud.vip
    assert [(str(each.address), each.network) for each in cloud.public_vips] == [("fd71::10", "management")]


def test_internal_clients_need_a_public_vip(tmp_path: Path) -> None:
    with pytest.raises(SpecError, match=r"lab\.yaml:\d+:\d+: services\.haproxy\.internal_clients"):
        lab_with(tmp_path, more="services:\n  haproxy: {internal_clients: []}\n")
