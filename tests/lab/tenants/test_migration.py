"""The commands of the manual's page on migration, with two projects as the old and the new cloud."""

import hashlib
import os
import re
import subprocess
import sys
from contextlib import ExitStack, closing
from pathlib import Path

import pytest
import yaml
from everyday_support import connect, qcow2_guest, ssh, temporary_project
from guest_login import key_pair
from running_lab import REPOSITORY

from fournines.clients.demo.guest import image as guest_image
from fournines.events import silent

pytestmark = [pytest.mark.lab, pytest.mark.timeout(1800)]

PAGE = REPOSITORY / "docs/serve/migration.md"
PROJECTS = {"old": "acme-old", "new": "acme"}
ADDRESS = "192.168.10.2"
"""The one that a DHCP port would take."""
PROPERTIES = {**guest_image.PROPERTIES, "os_version": "13 (trixie)"}
WRITE = "test -b /dev/vdb && for to in /data/file /dev/vdb; do dd if=/dev/urandom of=$to bs=1M count=2 conv=fsync; done"
READ = "sha256sum /data/file; head -c 2097152 /dev/vdb | sha256sum; cat /sys/class/net/eth0/address"


def old_guest(sdk, flavor, folder, key):
    """What the page starts from. Returns the guest's floating IP."""
    network, formats = sdk.network, {"disk_format": "qcow2", "container_format": "bare"}
    image = sdk.image.create_image("base", data=qcow2_guest(folder).read_bytes(), **formats, **PROPERTIES)
    sdk.compute.create_keypair(name="mine", public_key=key.with_suffix(".pub").read_text())
    group = network.create_security_group(name="web")
    network.create_security_group_rule(security_group_id=group.id, direction="ingress", protocol="tcp")
    shop = network.create_network(name="shop")
    pool = {"allocation_pools": [{"start": "192.168.10.100", "end": "192.168.10.200"}]}
    subnet = network.create_subnet(name="shop", network_id=shop.id, ip_version=4, cidr="192.168.10.0/24", **pool)
    network.add_interface_to_router(network.find_router(PROJECTS["old"]), subnet.id)
    port = network.create_port(network_id=shop.id, fixed_ips=[{"ip_address": ADDRESS}], security_group_ids=[group.id])
    volume = sdk.create_volume(1, name="data")
    sdk.block_storage.set_volume_bootable_status(volume, True)
    sdk.block_storage.set_volume_image_metadata(volume, hw_firmware_type="uefi")
    disks = [
        {"uuid": image.id, "source_type": "image", "destination_type": "local", "boot_index": 0},
        {"uuid": volume.id, "source_type": "volume", "destination_type": "volume", "boot_index": -1},
    ]
    devices = {"networks": [{"port": port.id}], "block_device_mapping": disks}
    server = sdk.compute.create_server(name="web", image_id=image.id, flavor_id=flavor.id, key_name="mine", **devices)
    sdk.compute.wait_for_server(server, wait=600)
    return network.create_ip(floating_network_id=network.find_network("external").id, port_id=port.id)


def follow_the_page(files, folder):
    clouds = {name: yaml.safe_load(file.read_text())["clouds"][PROJECTS[name]] for name, file in files.items()}
    (folder / "clouds.yaml").write_text(yaml.safe_dump({"clouds": clouds}))
    script = "".join(re.findall(r"^```sh\n(.*?)^```", PAGE.read_text(), re.MULTILINE | re.DOTALL))
    environment = {"PATH": f"{Path(sys.executable).parent}:{os.environ['PATH']}", "HOME": str(folder), "PS4": r"+ \t "}
    (folder / "page.sh").write_text(script)
    subprocess.run(["bash", "-eux", "page.sh"], cwd=folder, env=environment, stdin=subprocess.DEVNULL, check=True)


def test_a_guest_arrives_with_its_image_disks_and_addresses(built_lab, tmp_path):
    lab, key = built_lab, key_pair(tmp_path / "key", "ed25519")
    with ExitStack() as cleanup:
        admin = cleanup.enter_context(closing(connect(lab.state.clouds_yaml, lab.cloud.name)))
        # The root disk is copied at its full size.
        flavor = admin.compute.create_flavor(name="old.tiny", vcpus=1, ram=256, disk=1, is_public=False)
        cleanup.callback(admin.compute.delete_flavor, flavor)
        old, old_file = cleanup.enter_context(temporary_project(lab, PROJECTS["old"]))
        new, new_file = cleanup.enter_context(temporary_project(lab, PROJECTS["new"]))
        admin.compute.flavor_add_tenant_access(flavor, old.current_project_id)
        address = old_guest(old, flavor, tmp_path, key).floating_ip_address
        assert ssh(address, key, f"sudo sh -c '{WRITE}'").count("2+0 records out") == 2
        before = ssh(address, key, f"sudo sh -c '{READ}'")
        assert len(re.findall(r"^[0-9a-f]{64} ", before, re.MULTILINE)) == 2, before

        follow_the_page({"old": old_file, "new": new_file}, tmp_path)

        image, raw = new.image.find_image("base"), guest_image.ensure(silent).read_bytes()
        assert (image.disk_format, image.hash_value) == ("raw", hashlib.sha512(raw).hexdigest())
        assert new.image.get(f"/images/{image.id}").json().items() >= PROPERTIES.items()
        (floating,) = new.network.ips()
        assert floating.fixed_ip_address == ADDRESS
        assert ssh(floating.floating_ip_address, key, f"sudo sh -c '{READ}'") == before
        (source,), (copy,) = old.block_storage.volumes(), new.block_storage.volumes()
        assert copy.volume_image_metadata["hw_firmware_type"] == "uefi"
        digest = 'set -o pipefail; rbd export --no-progress "volumes/volume-$0" - | md5sum'
        assert lab.on("s1", "bash", "-c", digest, copy.id) == lab.on("s1", "bash", "-c", digest, source.id)
