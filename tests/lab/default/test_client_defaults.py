"""What common images and S3 clients ask for, as a member."""

import json
import secrets
from contextlib import closing

import botocore.session
import pytest
import requests
from botocore.config import Config
from everyday_support import new_customer, ssh
from running_lab import wait_available, wait_until

from fournines.clients.demo.guest import image as guest_image
from fournines.events import silent

pytestmark = [pytest.mark.lab, pytest.mark.timeout(1800)]


@pytest.fixture(scope="module")
def customer(built_lab, tmp_path_factory):
    with closing(new_customer(built_lab, "clients", tmp_path_factory.mktemp("clients"))) as found:
        yield found


def test_a_q35_guest_takes_several_volumes(customer):
    # Like a stock image: without ACPI's routing, the interrupts of PCIe ports get lost.
    data = guest_image.ensure(silent).read_bytes().replace(b"acpi=noirq", b" " * 10)
    properties = {"disk_format": "raw", "container_format": "bare", "hw_machine_type": "q35"}
    cinder, image = customer.sdk.block_storage, customer.sdk.image.create_image("q35", data=data, **properties)
    root, *volumes = (cinder.create_volume(size=1, **source) for source in ({"image_id": image.id}, {}, {}, {}))
    for each in (root, *volumes):
        wait_available(cinder.get_volume, each.id)
    customer.sdk.image.delete_image(image)
    disk = {"uuid": root.id, "source_type": "volume", "destination_type": "volume", "boot_index": 0}
    server = customer.boot("q35", block_device_mapping=[{**disk, "delete_on_termination": True}])
    address = customer.floating_ip(server).floating_ip_address
    assert ssh(address, customer.key, "cat /sys/bus/pci/devices/0000:00:00.0/device") == "0x29c0\n", "not Q35"
    for each in volumes:
        customer.sdk.compute.create_volume_attachment(server, volume_id=each.id, delete_on_termination=True)
    wait_until(lambda: len(ssh(address, customer.key, "ls -d /sys/block/vd*").split()) == 4, "four disks", 180, 3)


def test_a_bucket_in_the_catalogs_region_serves_a_public_object(lab, customer):
    sdk, authority = customer.sdk, str(lab.state.vault().ca_file)
    (service,) = (each for each in sdk.service_catalog if each["type"] == "s3")
    (endpoint,) = (each for each in service["endpoints"] if each["interface"] == "public")
    key, project = {"access": secrets.token_hex(16), "secret": secrets.token_hex(16)}, sdk.current_project_id
    sdk.identity.create_credential(type="ec2", user_id=sdk.current_user_id, project_id=project, blob=json.dumps(key))
    s3 = botocore.session.Session().create_client(
        "s3",
        region_name=endpoint["region"],
        endpoint_url=endpoint["url"],
        aws_access_key_id=key["access"],
        aws_secret_access_key=key["secret"],
        verify=authority,
        config=Config(request_checksum_calculation="when_required"),
    )
    with closing(s3):
        s3.create_bucket(Bucket="site", CreateBucketConfiguration={"LocationConstraint": endpoint["region"]})
        s3.put_object(Bucket="site", Key="index", Body=b"hello", ACL="public-read")
        assert requests.get(f"{endpoint['url']}/{project}:site/index", verify=authority, timeout=60).text == "hello"
        s3.delete_object(Bucket="site", Key="index")
        s3.delete_bucket(Bucket="site")
