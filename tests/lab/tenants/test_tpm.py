"""A member's guest with a TPM, through a drain and the loss of its host. The tests run in order."""

from contextlib import closing

import pytest
from everyday_support import connect, new_customer
from running_lab import status_lines, wait_until

from fournines.clients.demo.guest import image as guest_image
from fournines.events import silent
from fournines.ops.maintain.compute import immovable
from fournines.ops.maintain.site import Site

pytestmark = [pytest.mark.lab, pytest.mark.timeout(1800)]


@pytest.fixture(scope="module")
def customer(built_lab, tmp_path_factory):
    with closing(new_customer(built_lab, "tenant", tmp_path_factory.mktemp("tenant"))) as found:
        yield found


@pytest.fixture(scope="module")
def server(built_lab, customer):
    admin = connect(built_lab.state.clouds_yaml, built_lab.cloud.name)
    tiny = admin.compute.find_flavor("m1.tiny")
    flavor = admin.compute.create_flavor(name="tpm", ram=tiny.ram, vcpus=1, disk=tiny.disk)
    admin.compute.create_flavor_extra_specs(flavor, {"hw:tpm_version": "2.0"})
    properties = {"disk_format": "raw", "container_format": "bare", "hw_tpm_version": "2.0", **guest_image.PROPERTIES}
    image = customer.sdk.image.create_image("tpm", data=guest_image.ensure(silent).read_bytes(), **properties)
    yield customer.boot("tpm", image_id=image.id, flavor_id=flavor.id, networks="none")
    admin.compute.delete_flavor(flavor)
    admin.close()
    customer.sdk.image.delete_image(image)


def assert_it_has_a_tpm(lab, host, server):
    assert "type=emulator" in lab.on(host, "virsh", "qemu-monitor-command", "--hmp", server.id, "info tpm")


def state(lab, host, server):
    return lab.on(host, "sh", "-c", f"cd /var/lib/libvirt/swtpm/{server.id} && sha256sum tpm2/*.permall")


def test_an_update_foresees_that_it_stays(built_lab, server):
    site = Site(built_lab.cloud, built_lab.fleet, built_lab.state.vault(), silent)
    (line,) = (line for host in ("g1", "g2") for line in immovable(site, host) if server.id in line)
    assert "vTPM" in line


def test_a_drain_lists_it_while_it_runs_and_moves_it_once_stopped(lab, sdk, customer, server):
    host = sdk.compute.get_server(server.id).compute_host
    assert_it_has_a_tpm(lab, host, server)
    try:
        (line,) = lab.json("maintain", host, exits=(1,), timeout=900)["left"]
        assert (server.id in line, "STILL RUNS" in line, "vTPM" in line) == (True, True, True), line
        customer.sdk.compute.stop_server(server)
        customer.wait(server, "SHUTOFF")
        before = state(lab, host, server)
        assert lab.json("maintain", host, timeout=900)["left"] == []
    finally:
        lab.nines("maintain", host, "--done")
    other = sdk.compute.get_server(server.id).compute_host
    assert (other != host, state(lab, other, server)) == (True, before)
    customer.sdk.compute.start_server(server)
    customer.wait(server)
    assert_it_has_a_tpm(lab, other, server)


def test_it_is_named_while_its_host_is_down_and_returns_with_a_hard_reboot(lab, sdk, customer, server):
    def is_named():
        lines = status_lines(lab.json("status", exits=(0, 1)), "INSTANCE-HA-GUEST-STRANDED")
        return any(server.id in line and "vTPM" in line for line in lines)

    host = sdk.compute.get_server(server.id).compute_host
    lab.power(host).power_off()
    try:
        wait_until(is_named, "nines status to name the guest", 400, 10)
        wait_until(
            lambda: [each.id for each in sdk.compute.servers(all_projects=True, compute_host=host)] == [server.id],
            "the host's other guests to be evacuated",
            300,
            5,
        )
    finally:
        lab.nines("power", "on", host, timeout=900)
    lab.wait_healthy()
    wait_until(lambda: customer.sdk.compute.get_server(server.id).status == "ERROR", "Nova to fail its start", 120, 2)
    customer.sdk.compute.reboot_server(server, "HARD")
    wait_until(lambda: customer.sdk.compute.get_server(server.id).status == "ACTIVE", "the hard reboot", 300, 2)
    assert_it_has_a_tpm(lab, host, server)
