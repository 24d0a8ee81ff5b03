"""Link redundancy, MTU, shared networks and floating IP addresses."""

from __future__ import annotations

import re
from collections.abc import Callable, Sequence
from pathlib import Path

import pytest

from fournines.design.checks import Finding

Findings = Callable[..., Sequence[Finding]]
Modified = Callable[..., str]
SMALL = Path(__file__).parents[4] / "clouds/small.yaml"


def test_the_good_design_has_none_of_these(good: str, findings: Findings) -> None:
    assert not [each for each in findings(good) if each.code.startswith("NET-")]


def test_a_trunk_on_one_switch(modified: Modified, findings: Findings) -> None:
    outer, found, guests = findings(modified(("  net[1-3]:\n", "  net[1-3]:\n    switches: [s1]\n")), "NET-ONE-LINK")
    assert (outer.subject, guests.subject) == ("network external", "network tunnel")
    assert (found.severity, found.subject) == ("error", "network management")
    assert all(value in found.why for value in ("net1, net2 and net3", "18 hosts", "switch s1"))
    assert found.loc == ("networks", "management", "trunk")


def test_a_network_that_is_no_trunk_may_have_one_switch(modified: Modified, findings: Findings) -> None:
    text = modified(("  net[1-3]:\n", "  net[1-3]:\n    switches: [s1]\n"), (", trunk: true", ""))
    assert not findings(text, "NET-ONE-LINK")


def test_a_second_switch_that_a_network_does_not_use(modified: Modified, findings: Findings) -> None:
    single = ("mtu: 9000, trunk: true", "mtu: 9000")
    (found,) = findings(modified(single), "NET-UNBONDED")
    assert (found.severity, found.subject) == ("warning", "networks tunnel and storage")
    assert found.loc == ("networks", "tunnel")
    one_switch = modified(single, ("switches: [s1, s2]}", "switches: [s1]}"))
    assert not findings(one_switch, "NET-UNBONDED"), "SPOF-SWITCH reports that case"


@pytest.mark.parametrize(
    ("mtu", "severity", "guests"),
    [(1329, "error", 1279), (1330, "warning", 1280), (1500, "warning", 1450), (1550, None, 1500)],
)
def test_guest_mtu(modified: Modified, findings: Findings, mtu: int, severity: str | None, guests: int) -> None:
    tunnel = "tunnel: {cidr: 10.20.1.0/24, mtu: "
    found = findings(modified((tunnel + "9000", f"{tunnel}{mtu}")), "NET-MTU")
    assert [each.severity for each in found] == ([severity] if severity else [])
    for each in found:
        assert (each.subject, each.loc) == ("network tunnel", ("networks", "tunnel", "mtu"))
        assert f"guests {guests}" in each.why


def test_a_small_mtu_is_a_note_in_a_lab(findings: Findings) -> None:
    assert [each.severity for each in findings(SMALL.read_text(), "NET-MTU")] == ["note"]


def without_storage(good: str) -> str:
    lines = [line for line in good.splitlines(keepends=True) if not line.startswith("  storage: {cidr")]
    text = "".join(lines)
    for addresses in ("11-13", "31-32", "33-34", "35-36", "41-42", "43-44", "45-46"):
        text = text.replace(f', storage: "10.20.2.[{addresses}]"', "")
    return text


def test_storage_on_the_management_network(good: str, findings: Findings) -> None:
    (found,) = findings(without_storage(good), "NET-STORAGE-SHARED")
    assert (found.severity, found.subject) == ("warning", "network management")
    assert all(value in found.why for value in ("12 disks", "6 storage hosts"))


@pytest.mark.parametrize(("prefix", "left"), [(26, None), (27, 26), (28, None)])
def test_addresses_for_floating_ips(modified: Modified, findings: Findings, prefix: int, left: int | None) -> None:
    hosts = ("203.0.113.[21-23]", "203.0.113.[2-4]")
    found = findings(modified(hosts, ("203.0.113.0/24", f"203.0.113.0/{prefix}")), "NET-EXTERNAL-SMALL")
    assert len(found) == (prefix == 28)
    for each in found:
        assert (each.severity, each.loc) == ("warning", ("networks", "external", "cidr"))
        assert all(value in each.why for value in ("203.0.113.0/28", " 10 addresses"))
    assert left is None or not found


def test_a_small_floating_range_in_a_large_subnet(modified: Modified, findings: Findings) -> None:
    few = ("gateway: 203.0.113.1,", "gateway: 203.0.113.1, floating: [203.0.113.100, 203.0.113.109],")
    (found,) = findings(modified(few), "NET-EXTERNAL-SMALL")
    assert found.loc == ("networks", "external", "floating")
    assert all(value in found.why for value in ("203.0.113.100 to 203.0.113.109", " 10 addresses"))


def test_one_network_that_controllers_share(modified: Modified, findings: Findings) -> None:
    one = (', storage: "10.20.2.[11-13]", tunnel: "10.20.1.[11-13]"', "")
    # Ceph's clients need the storage network, so remove Ceph as well.
    text = modified(one)
    hosts, _, rest = text.partition("  sto[1-2]:")
    text = (hosts + rest[rest.index("  cmp[1-2]:") :]).replace("services:\n  ceph: {failure_domain: rack}\n", "")
    (found,) = findings(text, "NET-ONE-KNET-LINK")
    assert (found.severity, found.subject) == ("note", "corosync"), "the links are bonded"
    (found,) = findings(text.replace(", trunk: true", ""), "NET-ONE-KNET-LINK")
    assert (found.severity, found.loc) == ("warning", ("hosts", "ctl1", "networks"))
    assert all(value in found.why for value in ("ctl1, ctl2 and ctl3", "management"))


def with_trunk(modified: Modified, physical: str, provider: str = "gateway: 198.51.100.1") -> str:
    blue = f"{{physical: trunk, vlan: 20, cidr: 198.51.100.0/24, {provider}}}"
    sections = f"physical_networks:\n  trunk: {{device: bond1, {physical}}}\nprovider_networks:\n  blue: {blue}\n"
    return modified(("\nhosts:\n", f"\n{sections}hosts:\n"))


@pytest.mark.parametrize(
    ("physical", "provider", "expected"),
    [
        ("trunk: true", "gateway: 198.51.100.1, shared: true", []),
        ("trunk: true, roles: [network]", "gateway: 198.51.100.1", []),
        ("trunk: false", "gateway: 198.51.100.1", [("NET-UNBONDED", "physical_networks.trunk")]),
        ("trunk: true, mtu: 1400", "gateway: 198.51.100.1", [("NET-MTU", "physical_networks.trunk.mtu")]),
        ("trunk: true", "shared: true", [("NET-EXTERNAL-GATEWAY", "provider_networks.blue")]),
        ("trunk: true", "shared: true, external: false", []),
        (
            "trunk: true",
            "gateway: 198.51.100.1, pool: [198.51.100.10, 198.51.100.19]",
            [("NET-EXTERNAL-SMALL", "provider_networks.blue.pool")],
        ),
    ],
)
def test_provider_networks(modified: Modified, findings: Findings, physical: str, provider: str, expected) -> None:
    found = findings(with_trunk(modified, physical, provider))
    assert [(each.code, ".".join(each.loc)) for each in found if each.code.startswith("NET-")] == expected


def test_a_physical_trunk_on_one_switch(modified: Modified, findings: Findings) -> None:
    text = with_trunk(modified, "trunk: true").replace("  net[1-3]:\n", "  net[1-3]:\n    switches: [s1]\n")
    assert ("physical_networks", "trunk", "trunk") in [each.loc for each in findings(text, "NET-ONE-LINK")]


def test_a_physical_network_that_only_some_compute_hosts_have(modified: Modified, findings: Findings) -> None:
    text = with_trunk(modified, "trunk: true, roles: [network]").replace(
        "    roles: [network]", "    roles: [network, compute]"
    )
    text = text.replace('external: "203.0.113.[21-23]"', 'external: "203.0.113.[21-23]", storage: "10.20.2.[21-23]"')
    found = {each.loc: each.why for each in findings(text, "NET-EXTERNAL-PARTIAL")}
    assert "cmp[1-6]" in found["physical_networks", "trunk", "roles"]


def test_one_network_for_everything_is_no_error(good: str, findings: Findings) -> None:
    text = re.sub(r'  tunnel: \{.*\n|, tunnel: "[^"]*"', "", without_storage(good))
    assert {each.code: each.severity for each in findings(text) if each.code.startswith("NET-")} == {
        "NET-MTU": "warning",
        "NET-STORAGE-SHARED": "warning",
        "NET-TUNNEL-SHARED": "note",
        "NET-ONE-KNET-LINK": "note",
    }


def test_a_replication_network_takes_recovery_off_management(good: str, findings: Findings) -> None:
    text = re.sub(r', storage: "10.20.2.\[[14].*?"', "", good).replace("storage: ", "replication: ")
    assert [each.severity for each in findings(text, "NET-STORAGE-SHARED")] == ["note"]


def test_a_routed_rack(modified: Modified, findings: Findings) -> None:
    racks = ", ".join(f"r{n}: {{cidr: 10.2{n}.2.0/24, gateway: 10.2{n}.2.1}}" for n in (1, 2, 3))
    text = modified(
        ("10.20.2.0/24,", f"10.20.2.0/24, gateway: 10.20.2.1, racks: {{{racks}}},"),
        ("10.20.2.[11-13]", "10.[21-23].2.11"),
        *((f"10.20.2.[{role}{2 * n - 1}", f"10.2{n}.2.[{role}{2 * n - 1}") for role in (3, 4) for n in (1, 2, 3)),
    )
    (found,) = findings(text, "NET-ROUTED")
    assert (found.severity, found.loc) == ("note", ("networks", "storage", "racks"))
