"""Routed racks, the replication network, IPv6 prefixes, and addresses with a prefix length."""

from __future__ import annotations

from pathlib import Path

import pytest

from fournines.errors import SpecError
from fournines.model.spec import load_spec

SITE = """\
name: site
provider: {kind: ssh}
racks: {r1: {}, r2: {}}
networks:
  management:
    cidr: 10.20.0.0/24
    vip: 10.20.0.10
    gateway: 10.20.0.1
    racks:
      r2: {cidr: 10.21.0.0/26, gateway: 10.21.0.1}
  replication: {cidr: 10.20.4.0/24}
  external: {cidr: 203.0.113.0/24, cidr6: "2001:db8:1::/64", gateway6: "2001:db8:1::1"}
physical_networks: {trunk: {device: eth1}}
hosts:
  c1:
    roles: [control]
    rack: r1
    networks: {management: 10.20.0.11}
  s[1-2]:
    roles: [storage]
    rack: r2
    networks: {management: "10.21.0.[21-22]", replication: "10.20.4.[21-22]"}
    disks: {a: {device: /dev/disk/by-path/a}}
"""
LAB = (("{kind: ssh}", "{kind: lab}"), ("{device: /dev/disk/by-path/a}", "{}"))


def read(folder: Path, *changes: tuple[str, str]):
    text = SITE
    for old, new in changes:
        assert text.count(old) == 1, old
        text = text.replace(old, new)
    (folder / "cloud.yaml").write_text(text)
    return load_spec(folder / "cloud.yaml")


def problems(folder: Path, *changes: tuple[str, str]) -> list[str]:
    with pytest.raises(SpecError) as caught:
        read(folder, *changes)
    return [f"{':'.join(each.message.split(':')[1:3])} {each.code[5:]}" for each in caught.value.failures]


@pytest.mark.parametrize(
    ("old", "new", "expected"),
    [
        ("      r2: {", "      r9: {cidr: 10.22.0.0/24, gateway: 10.22.0.1}\n      r2: {", "10:7 UNKNOWN-NAME"),
        ("      r2: {", "      r1: {cidr: 10.20.0.0/25, gateway: 10.20.0.2}\n      r2: {", "10:18 ADDRESS-CONFLICT"),
        ("    gateway: 10.20.0.1\n", "", "5:3 MISSING-KEY"),
        (", gateway: 10.21.0.1", "", "10:7 MISSING-KEY"),
        ("gateway: 10.21.0.1", "gateway: 10.20.0.2", "10:41 BAD-ADDRESS"),
        ("gateway: 10.21.0.1", "gateway: 10.21.0.21", "22:28 ADDRESS-CONFLICT"),
        ("10.21.0.[21-22]", "10.20.0.[21-22]", "22:28 BAD-ADDRESS"),
        ("    rack: r2\n", "    rack: r1\n", "22:28 BAD-ADDRESS"),
        ("r1\n    networks: {management: 10.20.", "r2\n    networks: {management: 10.21.", "18:28 BAD-ADDRESS"),
        ("external: {", "external: {racks: {r2: {cidr: 10.22.0.0/24}}, ", "12:14 MISPLACED-KEY"),
        (', replication: "10.20.4.[21-22]"', "", "22:5 MISSING-KEY"),
        ('cidr6: "2001:db8:1::/64", ', "", "12:36 MISSING-KEY"),
        ("2001:db8:1::1", "2001:db8:2::1", "12:72 BAD-ADDRESS"),
        ('"2001:db8:1::/64", gateway6: "2001:db8:1::1"', '"fe80::/64"', "12:43 BAD-VALUE"),
        ("10.20.4.0/24}", '10.20.4.0/24, cidr6: "2001:db8::/32"}', "12:43 ADDRESS-CONFLICT"),
        ("external: {", "external: {mtu: 1200, ", "12:19 BAD-VALUE"),
        ("vip: 10.20.0.10", "vip: 10.20.0.10/32", "7:10 BAD-ADDRESS"),
        ("vip: 10.20.0.10", "vip: 10.20.0.10/x", "7:10 BAD-ADDRESS"),
        ("10.21.0.[21-22]", "10.21.0.[21-22]/24", "22:28 BAD-ADDRESS"),
        ("2001:db8:1::1", "2001:db8:1::1/48", "12:72 BAD-ADDRESS"),
    ],
)
def test_a_mistake_has_its_position(tmp_path: Path, old: str, new: str, expected: str) -> None:
    found = problems(tmp_path, (old, new))
    assert found[0] == expected
    assert len(found) == 1 + ("r1: {cidr" in new), "a subnet for the controller's rack is a second mistake"


def test_the_subnets_prefix_length_changes_nothing(tmp_path: Path) -> None:
    lengths = {"vip: 10.20.0.10": 24, "y: 10.20.0.1": 24, "10.21.0.1": 26, "10.21.0.[21-22]": 26, "db8:1::1": 64}
    assert read(tmp_path, *((old, f"{old}/{length}") for old, length in lengths.items())) == read(tmp_path)


def test_a_lab_has_default_gateways_and_reserves_its_router_and_interface_names(tmp_path: Path) -> None:
    spec = read(tmp_path, *LAB, (", gateway: 10.21.0.1", ""), ("    gateway: 10.20.0.1\n", ""))
    assert str(spec.gateway("management")) == "10.20.0.1"
    assert problems(tmp_path, *LAB, ("10.20.0.11", "10.20.0.254")) == ["18:28 ADDRESS-CONFLICT"]
    assert problems(tmp_path, *LAB, ("10.20.0.10", "10.20.0.254")) == ["7:10 ADDRESS-CONFLICT"]
    assert problems(tmp_path, *LAB, ("eth1", "management")) == ["13:37 BAD-VALUE"]
    assert read(tmp_path, ("10.20.0.11", "10.20.0.254"), ("eth1", "management")).hosts
