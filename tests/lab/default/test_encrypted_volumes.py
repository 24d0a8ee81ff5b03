"""A customer's guest on an encrypted volume is moved and recovered without the customer."""

from __future__ import annotations

import os
from contextlib import closing

import pytest
from everyday_support import IMAGE, new_customer, ssh
from instance_ha_support import RECOVERY_S, wait_recovered
from running_lab import wait_available, wait_until

from fournines.drills.faults import named
from fournines.model.names import ENCRYPTED_TYPE

pytestmark = [
    pytest.mark.lab,
    pytest.mark.timeout(1800),
    pytest.mark.skipif(os.geteuid() != 0, reason="a lab needs root: namespaces, mounts and cgroups"),
]


@pytest.fixture(scope="module")
def customer(built_lab, tmp_path_factory):
    with closing(new_customer(built_lab, "vault-co", tmp_path_factory.mktemp("vault-co"))) as found:
        yield found


@pytest.fixture(scope="module")
def guest(customer):
    """(server, volume, floating IP), with a note on the volume."""
    storage = customer.sdk.block_storage
    volume = storage.create_volume(size=1, volume_type=ENCRYPTED_TYPE, image_id=customer.sdk.image.find_image(IMAGE).id)
    wait_available(storage.get_volume, volume.id)
    disk = {"boot_index": 0, "uuid": volume.id, "source_type": "volume", "destination_type": "volume"}
    server = customer.boot("secret", block_device_mapping=[{**disk, "delete_on_termination": True}])
    address = customer.floating_ip(server).floating_ip_address
    ssh(address, customer.key, "echo private | sudo tee /data/note; sync")
    return server, volume, address


def test_ceph_holds_only_ciphertext_and_only_the_owner_reads_the_key(lab, customer, guest, sdk):
    start = lab.on("s1", "sh", "-c", f"rbd export volumes/volume-{guest[1].id} - 2>/dev/null | head -c 4")
    assert start == "LUKS"
    key = customer.sdk.block_storage.get_volume(guest[1].id).encryption_key_id
    path, binary = f"/secrets/{key}/payload", {"Accept": "application/octet-stream"}
    assert customer.sdk.key_manager.get(path, headers=binary).status_code == 200
    assert sdk.key_manager.get(path, headers=binary).status_code == 403


def test_maintenance_live_migrates_the_guest(lab, customer, guest, sdk):
    server, _, address = guest
    boot = ssh(address, customer.key, "cat /proc/sys/kernel/random/boot_id")
    home = sdk.compute.get_server(server.id).compute_host
    lab.nines("maintain", home, timeout=900)
    lab.nines("maintain", home, "--done")
    assert sdk.compute.get_server(server.id).compute_host != home
    assert ssh(address, customer.key, "cat /proc/sys/kernel/random/boot_id /data/note") == f"{boot}private\n"


def test_the_guest_returns_after_power_loss_of_its_host(lab, customer, guest, sdk):
    server, _, address = guest
    host, fault = lab.fleet[sdk.compute.get_server(server.id).compute_host], named("compute-power-loss")
    fault.inject([host])
    try:
        wait_until(lambda: sdk.compute.get_server(server.id).compute_host != host.name, "the evacuation", RECOVERY_S)
        assert ssh(address, customer.key, "cat /data/note") == "private\n"
    finally:
        fault.heal([host])
    wait_recovered(lab)
