"""Everyday operations, done by a customer without administrator's rights."""

from __future__ import annotations

import json
import os
from contextlib import closing
from pathlib import Path

import pytest
from everyday_support import (
    IMAGE,
    assert_access_rules_are_enforced,
    assert_the_demo_guest_resolves_names,
    new_customer,
    qcow2_guest,
    ssh,
)
from running_lab import error_codes, wait_available, wait_until

from fournines.model.names import DEMO, EXTERNAL
from fournines.services.openstack.nova.flavors import FLAVORS

pytestmark = [
    pytest.mark.lab,
    pytest.mark.timeout(1800),
    pytest.mark.skipif(os.geteuid() != 0, reason="a lab needs root: namespaces, mounts and cgroups"),
]


@pytest.fixture(scope="module")
def customer(built_lab, tmp_path_factory):
    with closing(new_customer(built_lab, "acme", tmp_path_factory.mktemp("acme"))) as found:
        yield found


@pytest.fixture(scope="module")
def guest(customer):
    """A guest with a config drive, and its floating IP."""
    server = customer.boot("web", has_config_drive=True)
    return server, customer.floating_ip(server).floating_ip_address


def host_of(sdk, server):
    return sdk.compute.get_server(server.id).compute_host


def rbd(lab, *arguments):
    return json.loads(lab.on("s1", "rbd", "--format=json", *arguments))


def test_a_customer_can_start(lab, customer, guest, tmp_path):
    assert {flavor.name for flavor in customer.sdk.compute.flavors()} >= FLAVORS.keys()
    image = customer.sdk.image.find_image(IMAGE)
    assert image.disk_format == "raw"
    server, address = guest
    assert rbd(lab, "info", f"vms/{server.id}_disk")["parent"]["image"] == image.id
    assert ssh(address, customer.key, "hostname").startswith("web")
    assert lab.json("image", "add", str(qcow2_guest(tmp_path)))["id"] == image.id
    login = Path(lab.json("project", "add", customer.name)["clouds_yaml"])
    before = login.read_text()
    assert lab.json("project", "add", customer.name)["id"] == customer.sdk.current_project_id
    assert (login.read_text(), login.stat().st_mode & 0o777) == (before, 0o600)
    assert len(list(customer.sdk.network.routers())) == 1
    for taken in ("admin", "nova", "ACME"):
        assert error_codes(lab.nines("project", "add", taken, exits=(1,)).stderr) == {"PROJECT-NAME-TAKEN"}


def test_access_rules_are_enforced_by_every_api(lab):
    assert_access_rules_are_enforced(lab)


def test_guests_resolve_names(lab):
    assert_the_demo_guest_resolves_names(lab)


def test_the_catalogue_has_official_and_legacy_types(sdk):
    assert {each["type"] for each in sdk.service_catalog} >= {"block-storage", "volumev3", "key-manager"}
    assert sdk.identity.find_role("ResellerAdmin")


def test_neutron_advertises_only_what_its_agents_implement(sdk):
    aliases = {each.alias for each in sdk.network.extensions()}
    assert aliases >= {"qos", "qos-fip", "trunk", "floating-ip-port-forwarding", "dns-integration"}
    assert "dvr" not in aliases


def test_cold_migration_keeps_the_disk_and_can_be_reverted(customer, guest, sdk):
    server, address = guest
    home = host_of(sdk, server)
    ssh(address, customer.key, "echo before | sudo tee /data/note; sync")
    sdk.compute.migrate_server(server.id)
    customer.wait(server, "VERIFY_RESIZE")
    assert host_of(sdk, server) != home
    assert ssh(address, customer.key, "cat /data/note") == "before\n"
    customer.sdk.compute.revert_server_resize(server.id)
    customer.wait(server)
    assert host_of(sdk, server) == home


def test_verify_resizes_a_guest_on_the_only_enabled_host(lab, sdk):
    other = next(sdk.compute.services(binary="nova-compute", host="g2"))
    sdk.compute.disable_service(other)
    try:
        trips = {trip["service"]: trip for trip in lab.json("verify")["verified"]}
    finally:
        sdk.compute.enable_service(other)
    assert trips["nova-compute"]["detail"].endswith("on g1")


def test_maintenance_moves_a_stopped_guest_and_leaves_it_stopped(lab, customer, guest, sdk):
    server, address = guest
    home = host_of(sdk, server)
    customer.sdk.compute.stop_server(server.id)
    customer.wait(server, "SHUTOFF")
    lab.nines("maintain", home, timeout=900)
    try:
        assert list(sdk.compute.servers(all_projects=True, compute_host=home)) == []
        assert customer.sdk.compute.get_server(server.id).status == "SHUTOFF"
    finally:
        lab.nines("maintain", home, "--done")
    customer.sdk.compute.start_server(server.id)
    customer.wait(server)
    assert ssh(address, customer.key, "hostname").startswith("web")


def test_port_forwarding(customer, guest):
    network, address = customer.sdk.network, customer.floating_ip()
    port = next(network.ports(device_id=guest[0].id))
    # A port has either a floating IP or forwarded ports.
    own = network.find_ip(guest[1])
    network.update_ip(own, port_id=None)
    try:
        network.create_floating_ip_port_forwarding(
            address,
            internal_port_id=port.id,
            internal_ip_address=port.fixed_ips[0]["ip_address"],
            internal_port=22,
            external_port=2222,
            protocol="tcp",
        )
        assert ssh(address.floating_ip_address, customer.key, "hostname", port=2222).startswith("web")
    finally:
        for rule in network.floating_ip_port_forwardings(address):
            network.delete_floating_ip_port_forwarding(address, rule)
        network.delete_ip(address)
        network.update_ip(own, port_id=port.id)


def test_a_qos_rule_reaches_the_switch(lab, guest, sdk):
    port, host = next(sdk.network.ports(device_id=guest[0].id)), host_of(sdk, guest[0])
    policy = sdk.network.create_qos_policy(name="marked")
    try:
        sdk.network.create_qos_dscp_marking_rule(policy, dscp_mark=26)
        sdk.network.create_qos_bandwidth_limit_rule(policy, max_kbps=8000, direction="egress")
        sdk.network.update_port(port, qos_policy_id=policy.id)
        flows = ("ovs-ofctl", "-O", "OpenFlow13", "dump-flows", "br-int")
        wait_until(lambda: "26->ip_dscp" in lab.on(host, *flows), "the DSCP flow")
        rates = ("ovs-vsctl", "--bare", "--columns=ingress_policing_rate", "list", "Interface")
        wait_until(lambda: "8000" in lab.on(host, *rates).split(), "the rate limit")
    finally:
        sdk.network.update_port(port, qos_policy_id=None)
        sdk.network.delete_qos_policy(policy)


def test_a_guest_on_a_trunk(customer):
    network = customer.sdk.network
    tagged = network.create_network(name="tagged")
    parent = network.create_port(network_id=network.find_network(customer.name).id)
    child = network.create_port(network_id=tagged.id)
    trunk = network.create_trunk(
        port_id=parent.id, sub_ports=[{"port_id": child.id, "segmentation_type": "vlan", "segmentation_id": 7}]
    )
    server = customer.boot("trunked", networks=[{"port": parent.id}])
    wait_until(lambda: network.get_trunk(trunk).status == "ACTIVE", "the trunk")
    wait_until(lambda: network.get_port(child).status == "ACTIVE", "the subport")
    assert ssh(customer.floating_ip(server).floating_ip_address, customer.key, "hostname").startswith("trunked")
    customer.sdk.compute.delete_server(server)
    customer.sdk.compute.wait_for_delete(server)
    network.delete_trunk(trunk)
    for port in (parent, child):
        network.delete_port(port)
    network.delete_network(tagged)


def test_a_guest_directly_on_the_external_network(lab, customer, sdk):
    lab.nines("demo")
    server = sdk.compute.create_server(
        name="direct",
        image_id=sdk.image.find_image(IMAGE).id,
        flavor_id=sdk.compute.find_flavor(DEMO).id,
        key_name=DEMO,
        security_groups=[{"name": DEMO}],
        networks=[{"uuid": sdk.network.find_network(EXTERNAL).id}],
    )
    try:
        (address,) = sdk.compute.wait_for_server(server, wait=300).addresses[EXTERNAL]
        assert ssh(address["addr"], lab.state.folder / DEMO, "hostname").startswith("direct")
    finally:
        sdk.compute.delete_server(server)


def upload(customer, name, file, kind):
    return customer.sdk.image.create_image(name, filename=str(file), disk_format=kind, container_format="bare")


def volume(customer, **source):
    storage = customer.sdk.block_storage
    made = storage.create_volume(size=1, **source)
    wait_available(storage.get_volume, made.id)
    return storage.get_volume(made.id)


def delete_volumes(customer, *volumes):
    for each in volumes:
        customer.sdk.block_storage.delete_volume(each)
        customer.sdk.block_storage.wait_for_delete(each, wait=300)


def test_images_and_snapshots_are_deleted_while_their_clones_live(lab, customer, tmp_path):
    storage, data = customer.sdk.block_storage, "0123456789abcdef" * 65536
    (tmp_path / "disk").write_text(data)
    image = upload(customer, "parent", tmp_path / "disk", "raw")
    first = volume(customer, image_id=image.id)
    snapshot = storage.create_snapshot(volume_id=first.id)
    wait_available(storage.get_snapshot, snapshot.id)
    second = volume(customer, snapshot_id=snapshot.id)
    customer.sdk.image.delete_image(image, ignore_missing=False)
    storage.delete_snapshot(snapshot)
    storage.wait_for_delete(snapshot)

    def trash():
        lab.on("c1", "systemctl", "start", "glance-trash.service")
        return [each["name"] for each in rbd(lab, "trash", "list", "images")]

    assert image.id in trash()
    delete_volumes(customer, first)
    assert lab.on("s1", "sh", "-c", f"rbd export volumes/volume-{second.id} - 2>/dev/null | head -c 64") == data[:64]
    delete_volumes(customer, second)
    assert image.id not in trash()


def test_a_qcow2_image_is_converted_for_the_first_volume_only(lab, customer, tmp_path):
    image = upload(customer, "qcow2", qcow2_guest(tmp_path), "qcow2")
    first, second = (volume(customer, image_id=image.id) for _ in range(2))
    assert rbd(lab, "info", f"volumes/volume-{second.id}")["parent"]["pool"] == "volumes"
    delete_volumes(customer, first, second)
    customer.sdk.image.delete_image(image)


def test_a_volume_in_one_of_novas_zones(customer):
    delete_volumes(customer, volume(customer, availability_zone="east"))


def test_failed_backups_leave_the_backup_of_a_snapshot_intact(lab, customer):
    storage = customer.sdk.block_storage
    source = volume(customer)
    snapshot = storage.create_snapshot(volume_id=source.id)
    wait_available(storage.get_snapshot, snapshot.id)
    intact = storage.create_backup(volume_id=source.id, snapshot_id=snapshot.id)
    wait_available(storage.get_backup, intact.id)
    image = f"volume-{source.id}.backup.base"

    def fail_and_delete(**options):
        failed = storage.create_backup(volume_id=source.id, **options)
        wait_until(lambda: storage.get_backup(failed.id).status == "error", "the backup to fail")
        reason = storage.get_backup(failed.id).fail_reason
        storage.delete_backup(failed)
        storage.wait_for_delete(failed)
        assert image in rbd(lab, "ls", "backups")
        return reason

    assert "only one backup of a snapshot" in fail_and_delete(snapshot_id=snapshot.id)
    assert "Can't find snapshot from parent" in fail_and_delete(is_incremental=True)
    storage.delete_backup(intact)
    storage.wait_for_delete(intact)
    assert image not in rbd(lab, "ls", "backups")
    storage.delete_snapshot(snapshot)
    storage.wait_for_delete(snapshot)
    delete_volumes(customer, source)
