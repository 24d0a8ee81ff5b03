"""Fencing: missing BMCs, and BMCs that share their host's power or network path."""

from __future__ import annotations

from collections.abc import Callable, Sequence
from pathlib import Path

import pytest

from fournines.design.checks import Finding

Findings = Callable[..., Sequence[Finding]]
Modified = Callable[..., str]

_LAB = Path(__file__).parents[4] / "clouds/lab.yaml"
_REST = "system: /redfish/v1/Systems/1, username: f, password_file: /etc/p"


def bmc(address: str, more: str = ", switches: [oob]") -> str:
    """A `bmc` line in the form that good.yaml uses."""
    return f'    bmc: {{address: "{address}", {_REST}{more}}}\n'


_CTL = bmc("10.20.9.[11-13]")
_CMP = [bmc(f"10.20.9.[{first}-{first + 1}]") for first in (41, 43, 45)]


def test_a_good_design_has_only_notes(good: str, findings: Findings):
    rack, found = sorted((each for each in findings(good) if each.code.startswith("FENCE")), key=lambda it: it.code)
    assert (rack.code, rack.severity, rack.loc) == ("FENCE-RACK", "note", ("racks", "r1"))
    assert (found.code, found.severity, found.subject) == ("FENCE-SHARED", "note", "switch oob")
    assert "ctl1" in found.why or "ctl[1-3]" in found.why
    assert found.loc == ("hosts", "ctl1", "bmc", "switches")


def test_the_bmcs_of_controllers_on_a_switch_of_their_own(modified: Modified, findings: Findings):
    two = ("s2, oob]", "s2, oob, oob2]")
    other = (_CTL, _CTL.replace("switches: [oob]", "switches: [oob2]"))
    (found,) = findings(modified(two, other), "FENCE-SHARED")
    assert found.subject == "switch oob2", "a switch under only the compute hosts' BMCs is not reported"
    assert "none of these" in found.why
    assert not findings(modified(two, ("switches: [oob]}", "switches: [oob, oob2]}")), "FENCE-SHARED")


def test_bmcs_on_one_of_their_hosts_two_switches(modified: Modified, findings: Findings):
    (found,) = findings(modified(("switches: [oob]}", "switches: [s1]}")), "FENCE-SHARED")
    assert found.subject == "switch s1"


def test_all_bmcs_on_one_feed(modified: Modified, findings: Findings):
    text = modified(("switches: [oob]}", "switches: [oob], feeds: [b]}"))
    assert {each.subject for each in findings(text, "FENCE-SHARED")} == {"switch oob", "feed b"}


def test_controllers_without_any_bmc(modified: Modified, findings: Findings):
    (found,) = findings(modified((_CTL, "")), "FENCE-NONE")
    assert (found.severity, found.subject) == ("error", "ctl1, ctl2 and ctl3")
    assert "VIP never" in found.why
    assert "token" in found.why
    assert found.loc == ("hosts", "ctl1", "bmc")


def test_one_controller_without_bmc(modified: Modified, findings: Findings):
    old = '  ctl[1-3]:\n    roles: [control]\n    rack: r[1-3]\n    networks: {management: "10.20.0.[11-13]", '
    both = old.replace("[1-3]", "[1-2]").replace("[11-13]", "[11-12]")
    alone = (
        "  ctl3:\n    roles: [control]\n    rack: r3\n"
        "    networks: {management: 10.20.0.13, storage: 10.20.2.13, tunnel: 10.20.1.13}\n"
    )
    text = modified((old, alone + both), ("[11-13]", "[11-12]"))
    (found,) = findings(text, "FENCE-NONE")
    assert (found.severity, found.subject) == ("warning", "ctl3")
    assert "instance-ha does not fail over" in found.why
    assert "clients" not in found.why, "the VIP moves without fencing"
    assert found.loc == ("hosts", "ctl3", "bmc")


def test_compute_hosts_without_bmc_are_one_finding(modified: Modified, findings: Findings):
    text = modified(*((each, "") for each in _CMP))
    (found,) = findings(text, "FENCE-COMPUTE")
    assert (found.severity, found.subject) == ("warning", "cmp[1-6]")
    assert "evacuated" in found.why
    assert found.loc == ("hosts", "cmp1", "bmc")
    assert not findings(text, "FENCE-NONE")


@pytest.mark.parametrize("first", [21, 31])
def test_network_and_storage_hosts_need_no_bmc(first: int, modified: Modified, findings: Findings):
    last = 23 if first == 21 else 32
    text = modified((bmc(f"10.20.9.[{first}-{last}]"), ""))
    assert {each.code for each in findings(text) if each.code.startswith("FENCE")} == {"FENCE-RACK", "FENCE-SHARED"}


def test_a_lab_has_no_fencing_findings(findings: Findings):
    assert not [each for each in findings(_LAB.read_text()) if each.code.startswith("FENCE")]


def test_an_active_backup_volume_manager_waits_for_fencing(modified: Modified, findings: Findings):
    one = ("roles: [control]", "roles: [control]\n    feeds: [b]")
    (found,) = findings(
        modified(one, ("services:\n", "services:\n  cinder: {strategy: active-backup}\n")), "FENCE-FEED"
    )
    assert "cinder and instance-ha" in found.why
    assert "volume attachment" in found.why


@pytest.mark.parametrize("role", ["control", "compute"])
def test_a_bmc_on_its_hosts_only_feed(role: str, modified: Modified, findings: Findings):
    text = modified((f"roles: [{role}]", f"roles: [{role}]\n    feeds: [b]"))
    (found,) = findings(text, "FENCE-FEED")
    hosts, first = ("ctl1, ctl2 and ctl3", "ctl1") if role == "control" else ("cmp[1-6]", "cmp1")
    assert (found.severity, found.subject) == ("warning", f"{hosts} on feed b")
    assert "cannot be fenced" in found.why
    assert ("instance-ha" in found.why) == (role == "control")
    assert found.loc == ("hosts", first, "bmc", "feeds")


def test_a_bmc_on_another_feed_than_its_host(modified: Modified, findings: Findings):
    text = modified(
        ("roles: [control]", "roles: [control]\n    feeds: [b]"), (_CTL, _CTL.replace("[oob]}", "[oob], feeds: [a]}"))
    )
    assert not findings(text, "FENCE-FEED")


def test_a_bmc_on_one_of_its_hosts_two_feeds(modified: Modified, findings: Findings):
    assert not findings(modified((_CTL, _CTL.replace("[oob]}", "[oob], feeds: [a]}"))), "FENCE-FEED")


@pytest.mark.parametrize(
    ("address", "owner"), [("10.20.0.[11-13]", "its host's own"), ("10.20.0.[21-23]", "net1's"), ("ctl[1-3]", "own")]
)
def test_a_bmc_at_a_hosts_address(address: str, owner: str, modified: Modified, findings: Findings):
    (found,) = findings(modified((_CTL, bmc(address))), "FENCE-PATH")
    assert (found.severity, found.subject) == ("error", "BMC of ctl1, ctl2 and ctl3")
    assert owner in found.why
    assert found.loc == ("hosts", "ctl1", "bmc", "address")


def test_a_bmc_on_its_hosts_only_switch(modified: Modified, findings: Findings):
    text = modified(
        ("roles: [control]", "roles: [control]\n    switches: [s1]"),
        (_CTL, bmc("10.20.0.[61-63]", more="")),
    )
    (found,) = findings(text, "FENCE-PATH")
    assert (found.severity, found.subject) == ("warning", "ctl1, ctl2 and ctl3 on switch s1")
    assert "management network" in found.why
    assert found.loc == ("hosts", "ctl1", "bmc", "switches")


def test_a_bmc_on_another_switch_than_its_host(modified: Modified, findings: Findings):
    text = modified(("roles: [control]", "roles: [control]\n    switches: [s1]"))
    assert not findings(text, "FENCE-PATH")


def test_a_bmc_on_both_of_its_hosts_switches(modified: Modified, findings: Findings):
    assert not findings(modified((_CTL, bmc("10.20.0.[61-63]", more=""))), "FENCE-PATH")


def test_bmcs_addressed_by_dns_name(modified: Modified, findings: Findings) -> None:
    (found,) = findings(modified(('address: "10.20.9.[41-42]"', 'address: "cmp[1-2]-bmc"')), "FENCE-NAME")
    assert (found.severity, found.subject, found.loc) == (
        "note",
        "BMC of cmp1 and cmp2",
        ("hosts", "cmp1", "bmc", "address"),
    )
