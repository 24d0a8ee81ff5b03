"""What a member's image asks of Nova takes effect, or fails the build."""

from contextlib import closing
from pathlib import Path
from xml.etree import ElementTree

import pytest
from everyday_support import Customer, connect
from running_lab import wait_until

pytestmark = [pytest.mark.lab, pytest.mark.timeout(1800)]

EFFECTS = {
    ("hw_machine_type", "q35"): "os/type[@arch='x86_64']",
    ("hw_firmware_type", "uefi"): "os/loader[@type='pflash']",
    ("os_secure_boot", "required"): "os/loader[@secure='yes']",
    ("hw_boot_menu", "true"): "os/bootmenu[@enable='yes']",
    ("hw_disk_bus", "scsi"): "devices/disk[@device='disk']/target[@bus='scsi']",
    ("hw_scsi_model", "virtio-scsi"): "devices/controller[@model='virtio-scsi']",
    ("hw_qemu_guest_agent", "yes"): "devices/channel/target[@name='org.qemu.guest_agent.0']",
    ("hw_rng_model", "virtio"): "devices/rng[@model='virtio']",
    ("hw_watchdog_action", "pause"): "devices/watchdog[@action='pause']",
    ("hw_video_model", "vga"): "devices/video/model[@type='vga']",
    ("hw_vif_model", "e1000e"): "devices/interface/model[@type='e1000e']",
    ("hw_cpu_threads", "2"): "cpu/topology[@threads='2']",
    ("img_config_drive", "mandatory"): "devices/disk[@device='cdrom']",
    ("os_type", "windows"): "clock[@offset='localtime']",
}
"""Property and value -> what libvirt's XML then has."""


@pytest.fixture(scope="module")
def customer(built_lab):
    file = Path(built_lab.json("project", "add", "importer")["clouds_yaml"])
    with closing(Customer(built_lab, "importer", connect(file, "importer"), key=Path())) as found:
        yield found


@pytest.fixture
def build(sdk, customer):
    """Returns the guest as the member sees it, once its build has ended. Its disk is blank."""
    flavor = sdk.compute.create_flavor(name="properties", vcpus=2, ram=256, disk=1)
    own, data = customer.sdk, bytes(1 << 20)
    image = own.image.create_image("properties", data=data, disk_format="raw", container_format="bare")

    def built(properties, networks="none"):
        patch = [{"op": "add", "path": f"/{key}", "value": value} for key, value in properties.items()]
        kind = {"Content-Type": "application/openstack-images-v2.1-json-patch"}
        assert own.image.patch(f"/images/{image.id}", json=patch, headers=kind).ok
        server = own.compute.create_server(name="properties", flavor_id=flavor.id, image_id=image.id, networks=networks)
        wait_until(lambda: own.compute.get_server(server.id).status != "BUILD", "the build to end", 300, 2)
        return own.compute.get_server(server.id)

    yield built
    customer.delete_guests()
    own.image.delete_image(image)
    sdk.compute.delete_flavor(flavor)


def test_virtual_hardware_follows_the_image(lab, sdk, customer, build):
    met = {"hw_architecture": "x86_64", "hypervisor_type": "qemu", "trait:COMPUTE_VOLUME_MULTI_ATTACH": "required"}
    server = build(met | dict(EFFECTS.keys()), [{"uuid": customer.sdk.network.find_network(customer.name).id}])
    assert server.status == "ACTIVE", server.fault
    host = sdk.compute.get_server(server.id).compute_host
    domain = ElementTree.fromstring(lab.on(host, "virsh", "dumpxml", server.id))
    assert [each for each, path in EFFECTS.items() if domain.find(path) is None] == []
    assert "q35" in domain.find("os/type").get("machine")


@pytest.mark.parametrize(
    ("name", "value", "reason"),
    [
        ("os_secure_boot", "required", "needs hw_firmware_type=uefi"),
        ("hw_cpu_policy", "dedicated", "no host has dedicated CPUs"),
        ("hw_architecture", "aarch64", "No valid host"),
        ("hw_ephemeral_encryption", "true", "No valid host"),
        ("trait:HW_CPU_X86_AMD_SEV", "required", "No valid host"),
    ],
)
def test_what_no_host_offers_fails_the_build(build, name, value, reason):
    server = build({name: value})
    assert server.status == "ERROR"
    assert reason in server.fault["message"]
