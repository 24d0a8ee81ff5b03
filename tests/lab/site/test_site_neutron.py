"""Provider networks on a trunk, IPv6, and tunnels over a routed management network."""

from __future__ import annotations

import json
import os
import subprocess
from contextlib import closing
from ipaddress import IPv6Address

import pytest
from everyday_support import new_customer, ssh
from running_lab import wait_until

pytestmark = [
    pytest.mark.lab,
    pytest.mark.timeout(900),
    pytest.mark.skipif(os.geteuid() != 0, reason="a lab needs root: namespaces, mounts and cgroups"),
]


@pytest.fixture(scope="module")
def customer(built_lab, tmp_path_factory):
    with closing(new_customer(built_lab, "direct", tmp_path_factory.mktemp("direct"))) as found:
        yield found


def wait_for_ping(address):
    argv = ["ping", "-c1", "-W2", address]
    wait_until(lambda: subprocess.run(argv, capture_output=True, check=False).returncode == 0, f"{address} to respond")


def test_the_declared_networks_exist(lab, sdk):
    for name in ("blue", "green"):
        declared, found = lab.cloud.provider_networks[name], sdk.network.find_network(name)
        assert (found.provider_physical_network, found.provider_segmentation_id) == (declared.physical, declared.vlan)
        assert (found.is_router_external, found.is_shared) == (declared.external, declared.shared)
        cidrs = {str(each) for each in (declared.cidr, declared.cidr6) if each}
        assert {subnet.cidr for subnet in sdk.network.subnets(network_id=found.id)} == cidrs


def test_the_management_interface_stays_out_of_open_vswitch(lab):
    for host in lab.cloud.hosts:
        assert lab.on(host.name, "ovs-vsctl", "list-ports", "br-underlay").split() == ["nines-vxlan"]
        (route,) = json.loads(lab.on(host.name, "ip", "-json", "route", "show", "table", "local", host.management))
        assert route["dev"] == "management"


def test_the_uplink_monitor_reaches_every_gateway(lab):
    get = "import sys, urllib.request; print(urllib.request.urlopen(sys.argv[1]).read().decode())"
    for host in lab.cloud.having("network"):
        status = json.loads(lab.on(host.name, "python3", "-c", get, f"http://{host.management}:9203/"))
        assert (status["levels"], status["tunnels"]) == (dict.fromkeys(lab.cloud.provider_networks, 2), True)


def test_a_project_chooses_its_external_network(lab, sdk):
    project = lab.json("project", "add", "on-green", "--external", "green")["id"]
    gateway = next(sdk.network.routers(project_id=project)).external_gateway_info
    assert gateway["network_id"] == sdk.network.find_network("green").id
    wait_for_ping(gateway["external_fixed_ips"][0]["ip_address"])


def test_a_guest_on_a_provider_network_gets_dhcp_and_metadata(customer):
    server = customer.boot("direct", networks=[{"uuid": customer.sdk.network.find_network("blue").id}])
    (address,) = (each["addr"] for each in server.addresses["blue"] if each["version"] == 4)
    # The key came from the metadata service.
    assert ssh(address, customer.key, "hostname").startswith("direct")
    customer.delete_guests()


def test_a_guest_in_the_routed_rack_has_tunnels_and_ipv6(lab, sdk, customer):
    neutron, blue = customer.sdk.network, sdk.network.find_network("blue").id
    network = neutron.create_network(name="dual")
    router = neutron.create_router(name="dual", external_gateway_info={"network_id": blue})
    slaac = {"ip_version": 6, "cidr": "fd75:99::/64", "ipv6_ra_mode": "slaac", "ipv6_address_mode": "slaac"}
    for subnet in ({"ip_version": 4, "cidr": "192.168.99.0/24"}, slaac):
        neutron.add_interface_to_router(router, subnet_id=neutron.create_subnet(network_id=network.id, **subnet).id)
    # Only an administrator chooses the host, and cannot use the customer's key.
    others = [each for each in sdk.compute.services(binary="nova-compute") if each.host != "g1"]
    try:
        for service in others:
            sdk.compute.disable_service(service)
        server = customer.boot("dual", networks=[{"uuid": network.id}])
    finally:
        for service in others:
            sdk.compute.enable_service(service)
    assert sdk.compute.get_server(server.id).compute_host == "g1"
    port = next(neutron.ports(device_id=server.id))
    floating = neutron.create_ip(floating_network_id=blue, port_id=port.id).floating_ip_address
    (own,) = (IPv6Address(each["ip_address"]) for each in port.fixed_ips if ":" in each["ip_address"])
    wait_until(lambda: own.packed.hex() in ssh(floating, customer.key, "cat /proc/net/if_inet6"), "SLAAC")
    outside = router.external_gateway_info["external_fixed_ips"]
    assert len(outside) == 2
    for each in outside:
        wait_for_ping(each["ip_address"])
