"""Single points of failure of the user-visible services."""

from __future__ import annotations

import re
from collections.abc import Callable, Sequence

from fournines.design.checks import Finding

Findings = Callable[..., Sequence[Finding]]


def spofs(found: Sequence[Finding]) -> list[Finding]:
    return [each for each in found if each.code.startswith("SPOF-")]


def test_a_good_design_has_none(good: str, findings: Findings):
    assert spofs(findings(good)) == []


def test_the_only_network_host_and_its_rack(good: str, findings: Findings):
    text = good.replace("net[1-3]", "net1").replace("[21-23]", "21")
    text = re.sub(r"(  net1:\n    roles: \[network\]\n    rack: )r\[1-3\]", r"\1r2", text)
    host, rack = sorted(spofs(findings(text)), key=lambda each: each.code)
    assert (host.code, host.severity, host.subject, host.loc) == ("SPOF-HOST", "error", "host net1", ("hosts", "net1"))
    assert "floating IPs" in host.why
    assert "DHCP" in host.why
    assert "token" not in host.why, "there are three controllers"
    assert (rack.code, rack.subject, rack.loc) == ("SPOF-RACK", "rack r2", ("racks", "r2"))


def test_one_finding_for_all_services_on_one_feed(good: str, findings: Findings):
    text = good.replace("feeds: [a, b], switches: [s1, s2]", "feeds: [a], switches: [s1, s2]")
    (found,) = [each for each in spofs(findings(text)) if each.code == "SPOF-FEED"]
    assert found.subject == "feed a"
    for service in ("token", "S3", "floating IPs"):
        assert service in found.why


def test_redundant_hosts_on_a_single_switch_are_no_spof(good: str, findings: Findings):
    """Hosts on a single switch are not a single point of failure while their role has other hosts."""
    text = good.replace(
        "  cmp[1-2]:\n    roles: [compute]\n", "  cmp[1-2]:\n    roles: [compute]\n    switches: [s1]\n"
    )
    assert text != good
    assert spofs(findings(text)) == []
