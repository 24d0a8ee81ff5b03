"""Addresses and routes move to a bridge, in a network namespace of the real kernel."""

import subprocess
import sys

import pytest

SCRIPT = """
ip link add port type veth peer bridge; ip link add other type veth peer spare
for each in port bridge other spare; do ip link set dev $each addrgenmode none; ip link set dev $each up; done
ip address add 192.0.2.11/24 dev other; ip route add default via 192.0.2.1
ip address add 203.0.113.11/24 dev port; ip address add 2001:db8::11/64 dev port nodad
ip route add default via 203.0.113.1 metric 200
ip route append default via 203.0.113.2
ip route add 198.51.100.1 dev port; ip route add 10.1.0.0/16 via 198.51.100.1 mtu 1400 proto static
ip route add default via 198.51.100.9 dev port onlink table 7
ip route add 10.2.0.0/16 nexthop via 192.0.2.1 nexthop via 203.0.113.1 weight 2
ip route add default via 2001:db8::1 src 2001:db8::11 metric 300
show() { ip -oneline route show table all | grep -v 'table local' | sed 's/ linkdown//g'; }
show; echo ---; "$0" -c "$1"; show
"""
MOVE = """from fournines.services.openstack.neutron.onhost.openvswitch import links, move_addresses
move_addresses(links()["port"], "bridge", "203.0.113.11/24")"""


@pytest.mark.needs("root", "ip")
def test_only_the_device_of_each_route_changes():
    output = subprocess.check_output(["unshare", "--net", "sh", "-ec", SCRIPT, sys.executable, MOVE], text=True)
    before, after = output.split("---\n")
    assert before.count("dev port") == 9
    assert after == before.replace("dev port", "dev bridge")
