"""Each connection meets the rendered firewall, and the preflight check must agree with it."""

import re
import subprocess
import sys
from ipaddress import ip_address, ip_network
from pathlib import Path

import pytest
from edited_cloud import edited

from fournines.deploy import firewall, sshd_access

STARTER = Path(__file__).parents[3] / "clouds/metal-example.yaml"
MANAGEMENT, EXTERNAL, PUBLIC = "10.20.0.11", "203.0.113.11", "198.51.100.11"
OFFICE, GUEST, STRANGER = "10.20.8.5", "203.0.113.70", "192.0.2.9"
ANY_SOURCE = "provider.sources=[]"


def admits(ruleset, source, destination):
    ends = {"saddr": ip_address(source), "daddr": ip_address(destination)}
    pattern = r"^ +(?:ip6? (saddr|daddr) (\S+) )?tcp dport { 22 } (accept|counter drop)$"
    for side, subnet, verdict in re.findall(pattern, ruleset, re.M):
        if not side or ends[side] in ip_network(subnet):
            return verdict == "accept"
    return False


@pytest.mark.parametrize(
    ("address", "changes", "source", "destination", "admitted"),
    [
        (MANAGEMENT, [ANY_SOURCE], STRANGER, MANAGEMENT, True),
        (MANAGEMENT, [ANY_SOURCE], GUEST, MANAGEMENT, False),
        (MANAGEMENT, [ANY_SOURCE], STRANGER, EXTERNAL, False),
        (MANAGEMENT, [ANY_SOURCE], "fe80::9", "fe80::11", False),
        (MANAGEMENT, [ANY_SOURCE, "networks.public.cidr6=2001:db8::/64"], "2001:db8:9::9", "2001:db8::11", False),
        ("ctl1.example.net", [ANY_SOURCE], STRANGER, EXTERNAL, False),
        ("ctl1.example.net", [ANY_SOURCE], STRANGER, PUBLIC, False),
        ("ctl1.example.net", [ANY_SOURCE], OFFICE, MANAGEMENT, True),
        ("192.0.2.1", [ANY_SOURCE], STRANGER, EXTERNAL, False),
        (EXTERNAL, [ANY_SOURCE], STRANGER, EXTERNAL, True),
        (EXTERNAL, [ANY_SOURCE], STRANGER, PUBLIC, False),
        (MANAGEMENT, [], STRANGER, MANAGEMENT, False),
        (MANAGEMENT, [], "10.20.0.1", MANAGEMENT, True),
        ("ctl1.example.net", [], OFFICE, EXTERNAL, True),
        (EXTERNAL, [], GUEST, EXTERNAL, False),
        (MANAGEMENT, [], "2001:db8:9::9", "2001:db8::11", False),
    ],
)
def test_who_reaches_sshd(address, changes, source, destination, admitted):
    cloud = edited(f"hosts.ctl1.ssh={{address: {address}}}", *changes, file=STARTER)
    assert admits(firewall.ruleset(cloud, cloud.host("ctl1")), source, destination) is admitted
    check = next(each.found for each in sshd_access.preflight_checks(cloud) if each.host == "ctl1")
    environment = {"SSH_CONNECTION": f"{source} 50000 {destination} 22"}
    argv = [sys.executable, *check.argv[1:]]
    done = subprocess.run(argv, input=check.stdin, env=environment, capture_output=True, text=True, check=False)
    assert (done.returncode, done.stderr) == (1 if admitted else 0, "")


def test_the_external_bridge_is_closed_for_all_of_the_hosts_addresses():
    cloud = edited("hosts.ctl1.ssh={address: ctl1.example.net}", ANY_SOURCE, file=STARTER)
    rules = firewall.ruleset(cloud, cloud.host("ctl1"))
    closed = rules.index('    iifname "br-external" tcp dport { 22 } counter drop\n')
    assert closed < rules.index("    tcp dport { 22 } accept\n")
    assert "br-external" not in firewall.ruleset(cloud, cloud.host("cmp01")), "it has no external address"
