"""What a compute host may ask of another, and what a member can leave an operator with."""

import json
import uuid
from contextlib import closing

import pytest
from everyday_support import connect, new_customer, ssh
from openstack.exceptions import ForbiddenException
from running_lab import error_codes, wait_until

from fournines.errors import HostError
from fournines.services.openstack.nova.onhost.migration_gate import GRANTS
from fournines.services.openstack.nova.onhost.nova_ssh_command import INSTANCES
from fournines.services.recovery.onhost.recovery import RESCAN

pytestmark = [pytest.mark.lab, pytest.mark.timeout(1800)]
PEER = {"g1": "g2", "g2": "g1"}


@pytest.fixture(scope="module")
def sdk(built_lab):
    with closing(connect(built_lab.state.clouds_yaml, built_lab.cloud.name)) as admin:
        yield admin


@pytest.fixture(scope="module")
def customer(built_lab, tmp_path_factory):
    with closing(new_customer(built_lab, "mover", tmp_path_factory.mktemp("mover"))) as found:
        yield found


@pytest.fixture(scope="module")
def server(customer):
    return customer.boot("mover", has_config_drive=True)


def host_of(sdk, server):
    return sdk.compute.get_server(server.id).compute_host


def as_nova(lab, host, *command):
    return lab.on(host, "setpriv", "--reuid=nova", "--regid=nova", "--clear-groups", *command)


def assert_the_hosts_close(lab):
    wait_until(lambda: not any(json.loads(lab.on(each, "cat", str(GRANTS))) for each in PEER), "the grants to end", 90)
    for host, peer in PEER.items():
        with pytest.raises(HostError, match="refused"):
            lab.on(host, "virsh", "-c", f"qemu+tls://{lab.cloud.host(peer).management}/system", "list")
        with pytest.raises(HostError, match="not allowed"):
            as_nova(lab, host, "ssh", peer, "mkdir", "-p", f"{INSTANCES}/ssh-test")


def test_a_compute_hosts_keys_open_no_other(built_lab, sdk, server):
    assert_the_hosts_close(built_lab)
    host = host_of(sdk, server)
    for path in (f"{INSTANCES}/{server.id}/console.log", "/etc/hostname"):
        # sshd does not pass on the error output of SFTP.
        with pytest.raises(HostError, match="scp: Connection closed"):
            as_nova(built_lab, PEER[host], "scp", f"{host}:{path}", "/dev/null")
    with pytest.raises(HostError, match="not allowed"):
        as_nova(built_lab, PEER[host], "ssh", host, "id")


def test_they_open_for_a_live_migration(built_lab, sdk, customer, server):
    home = host_of(sdk, server)
    sdk.compute.live_migrate_server(server.id, block_migration="auto")
    wait_until(lambda: host_of(sdk, server) != home, "the migration", 200)
    customer.wait(server)
    assert_the_hosts_close(built_lab)


def test_and_for_a_cold_one(built_lab, sdk, customer, server):
    home = host_of(sdk, server)
    sdk.compute.migrate_server(server.id)
    customer.wait(server, "VERIFY_RESIZE")
    assert host_of(sdk, server) != home
    customer.sdk.compute.confirm_server_resize(server.id)
    customer.wait(server)
    assert_the_hosts_close(built_lab)


def test_a_guest_resolves_the_name_that_it_was_given(customer, server):
    address = customer.floating_ip(server)
    name = ssh(address.floating_ip_address, customer.key, "cat /run/named").strip()
    assert name == "mover.openstack.internal"
    assert address.fixed_ip_address in ssh(address.floating_ip_address, customer.key, f"nslookup -type=a {name}")


def test_an_image_alone_gets_no_tpm(customer):
    properties = {"disk_format": "raw", "container_format": "bare", "hw_tpm_version": "2.0"}
    image = customer.sdk.image.create_image("tpm", data=bytes(512), **properties)
    try:
        with pytest.raises(ForbiddenException, match="hw:tpm_version"):
            customer.boot("tpm", image_id=image.id, networks="none")
    finally:
        customer.sdk.image.delete_image(image)


def test_a_rescued_guest_fails_a_drain_until_it_is_evicted(built_lab, sdk, customer, server):
    home = host_of(sdk, server)
    customer.sdk.compute.rescue_server(server.id)
    customer.wait(server, "RESCUE")
    try:
        refusal = built_lab.nines("maintain", home, exits=(1,), timeout=900).stderr
        assert error_codes(refusal) == {"MAINTAIN-GUESTS-REMAIN"}
        assert built_lab.json("maintain", home, "--evict", timeout=900)["left"] == []
    finally:
        built_lab.nines("maintain", home, "--done")
    customer.wait(server)
    assert host_of(sdk, server) != home


def test_a_guest_that_is_deleted_while_its_host_is_down_leaves_no_disk(built_lab, sdk, customer):
    def has_a_disk():
        return server.id in built_lab.on("s1", "rbd", "ls", "vms")

    server = customer.boot("gone", networks="none")
    customer.sdk.compute.stop_server(server.id)
    customer.wait(server, "SHUTOFF")
    service = next(sdk.compute.services(binary="nova-compute", host=host_of(sdk, server)))
    sdk.compute.update_service_forced_down(service, forced=True)
    try:
        customer.sdk.compute.delete_server(server.id)
    finally:
        sdk.compute.update_service_forced_down(service, forced=False)
    assert has_a_disk()
    # Otherwise the next search for leaks is up to 5 minutes away.
    for controller in built_lab.cloud.having("control"):
        built_lab.on(controller.name, "touch", RESCAN)
    wait_until(lambda: not has_a_disk(), "recovery to delete the disk", 200, 5)


def test_repair_lists_a_deleted_projects_resources_and_keeps_them(built_lab, sdk):
    project = sdk.identity.create_project(name=f"gone-{uuid.uuid4().hex}", domain_id="default")
    sdk.identity.assign_project_role_to_user(project, sdk.current_user_id, sdk.identity.find_role("member"))
    with closing(sdk.connect_as(project_id=project.id, project_name=None)) as member:
        network = member.network.create_network(name="left")
        volume = member.block_storage.create_volume(size=1)
        member.object_store.create_container("left")
        member.object_store.upload_object("left", "page", data=bytes(1000))
    sdk.identity.delete_project(project)
    left = [each for each in built_lab.json("repair", "--dry-run", exits=(1,))["left"] if each["project"] == project.id]
    found = {each["kind"]: each for each in left}
    assert {kind: each["size"] for kind, each in found.items()} == {
        "volume": 1 << 30,
        "network": None,
        "security group": None,
        "bucket": 1000,
    }
    assert all(each["created"] and not each["repairable"] for each in left)
    assert built_lab.json("repair", volume.id, "--yes", exits=(1,))["repaired"] == []
    sdk.block_storage.delete_volume(volume.id, ignore_missing=False)
    sdk.network.delete_network(network.id)
    sdk.network.delete_security_group(found["security group"]["id"])
    host, _, command = found["bucket"]["remedy"].partition(": on ")[2].partition(", ")
    built_lab.on(host, "sh", "-c", command)
    after = built_lab.json("repair", "--dry-run", exits=(0, 1))
    assert [each for each in after["left"] if each["project"] == project.id] == []
    assert after["unreadable"] == {}
