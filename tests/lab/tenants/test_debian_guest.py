"""A member's Debian guest with cloud-init, through its first boot and the loss of its host. The tests run in order."""

import base64
import json
from contextlib import closing
from dataclasses import dataclass
from pathlib import Path
from typing import Any

import debian_guest
import pytest
from everyday_support import connect, ssh, temporary_project
from guest_login import key_pair
from running_lab import wait_until

pytestmark = [pytest.mark.lab, pytest.mark.timeout(1800)]

PROJECT, FLAVOR = "debian", "m1.tiny"
USER_DATA = """#cloud-config
bootcmd: [echo boot >>/var/tmp/history]
runcmd: [echo first boot >>/var/tmp/history]
"""


@dataclass(frozen=True)
class Guest:
    sdk: Any
    id: str
    address: str
    key: Path

    def run(self, command):
        return ssh(self.address, self.key, command, user=debian_guest.USER)

    def wait_for_cloud_init(self):
        def console():
            return self.sdk.compute.get_server_console_output(self.id)["output"]

        try:
            wait_until(lambda: " finished at " in console(), "cloud-init to finish", 900, 10)
        finally:
            print(console())
        status = json.loads(self.run("sudo cloud-init status --wait --format json"))
        assert (status["status"], status["datasource"], status["errors"]) == ("done", "openstacklocal", []), status


@pytest.fixture(scope="module")
def guest(built_lab, tmp_path_factory):
    file, key = debian_guest.ensure(), key_pair(tmp_path_factory.mktemp("debian") / "key", "ed25519")
    with temporary_project(built_lab, PROJECT) as (sdk, _), open(file, "rb") as data:
        image = sdk.image.create_image("debian", data=data, disk_format="raw", container_format="bare")
        sdk.compute.create_keypair(name="key", public_key=key.with_suffix(".pub").read_text())
        network, group = sdk.network, sdk.network.create_security_group(name="open")
        network.create_security_group_rule(security_group_id=group.id, direction="ingress", protocol="tcp")
        port = network.create_port(network_id=network.find_network(PROJECT).id, security_group_ids=[group.id])
        floating = network.create_ip(floating_network_id=network.find_network("external").id, port_id=port.id)
        server = sdk.compute.create_server(
            name="stock",
            image_id=image.id,
            flavor_id=sdk.compute.find_flavor(FLAVOR).id,
            networks=[{"port": port.id}],
            key_name="key",
            user_data=base64.b64encode(USER_DATA.encode()).decode(),
        )
        sdk.compute.wait_for_server(server, wait=600)
        found = Guest(sdk, server.id, floating.floating_ip_address, key)
        found.wait_for_cloud_init()
        yield found


def test_it_takes_its_key_name_and_user_data(guest):
    assert guest.run("hostname; cat /var/tmp/history").splitlines() == ["stock", "boot", "first boot"]


def test_its_file_system_grows_to_the_flavors_disk(guest):
    size = int(guest.run("findmnt --bytes --noheadings --output SIZE /"))
    assert 0.9 < size / (guest.sdk.compute.find_flavor(FLAVOR).disk << 30) <= 1


def test_it_takes_the_networks_mtu_and_packets_of_that_size_pass(guest):
    network = guest.sdk.network.find_network(PROJECT)
    gateway = guest.sdk.network.get_subnet(network.subnet_ids[0]).gateway_ip
    assert int(guest.run("cat /sys/class/net/e*/mtu")) == network.mtu != 1500
    assert " 3 received" in guest.run(f"sudo ping -c 3 -w 30 -M do -s {network.mtu - 28} {gateway}")


def test_an_evacuation_is_no_second_first_boot(built_lab, guest):
    lab, identity = built_lab, "cat /etc/ssh/ssh_host_ed25519_key.pub /etc/machine-id /var/lib/cloud/data/instance-id"
    before = guest.run(f"sync; {identity}")
    assert guest.id in before
    with closing(connect(lab.state.clouds_yaml, lab.cloud.name)) as admin:
        host = admin.compute.get_server(guest.id).compute_host

        def is_evacuated():
            server = admin.compute.get_server(guest.id)
            return server.compute_host != host and server.status == "ACTIVE"

        lab.power(host).power_off()
        try:
            wait_until(is_evacuated, "the evacuation", 600, 5)
        finally:
            lab.nines("power", "on", host, timeout=900)
    guest.wait_for_cloud_init()
    assert guest.run("cat /var/tmp/history").splitlines() == ["boot", "first boot", "boot"]
    assert guest.run(identity) == before
    lab.wait_healthy()
