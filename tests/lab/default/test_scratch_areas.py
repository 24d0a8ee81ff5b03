"""A member's request fills at most an area of fixed size on a controller."""

from __future__ import annotations

import os
import ssl
import subprocess
from contextlib import closing, contextmanager
from http.client import HTTPSConnection

import pytest
from everyday_support import temporary_project
from running_lab import wait_available, wait_until

pytestmark = [
    pytest.mark.lab,
    pytest.mark.timeout(1800),
    pytest.mark.skipif(os.geteuid() != 0, reason="a lab needs root: namespaces, mounts and cgroups"),
]

MIB = 1 << 20
CONVERSION = "/var/lib/cinder/conversion"
AREAS = {CONVERSION: "cinder", "/var/lib/horizon/uploads": "horizon", "/var/lib/glance/staging": "glance"}


@pytest.fixture(scope="module")
def member(built_lab):
    with temporary_project(built_lab, "scratch") as (sdk, _):
        yield sdk


@pytest.mark.parametrize("folder", AREAS)
def test_each_area_is_a_file_system_of_its_own(built_lab, folder):
    for host in built_lab.cloud.having("control"):
        assert built_lab.on(host.name, "stat", "--format=%m %U", folder).split() == [folder, AREAS[folder]]


@contextmanager
def nearly_full(lab):
    """As if other conversions had left 8 MiB. The area is shrunk, since filling it would take memory."""
    hosts = [host.name for host in lab.cloud.having("control")]
    assert {lab.on(host, "stat", "--format=%m", CONVERSION).strip() for host in hosts} == {CONVERSION}
    size = lab.on(hosts[0], "df", "-B1", "--output=size", CONVERSION).split()[-1]
    try:
        for host in hosts:
            lab.on(host, "mount", "-o", "remount,size=8m", CONVERSION)
        yield
    finally:
        for host in hosts:
            lab.on(host, "mount", "-o", f"remount,size={size}", CONVERSION)


def test_an_image_that_does_not_fit_fails_with_the_reason_and_a_raw_one_needs_no_room(built_lab, member, tmp_path):
    raw = tmp_path / "raw"
    raw.write_bytes(b"\1" * 16 * MIB)
    subprocess.run(["qemu-img", "convert", "-O", "qcow2", raw, tmp_path / "large"], check=True)
    subprocess.run(["qemu-img", "convert", "-O", "qcow2", "-c", raw, tmp_path / "compressed"], check=True)
    images = {
        name: member.image.create_image(name, filename=str(tmp_path / name), disk_format=kind, container_format="bare")
        for name, kind in (("raw", "raw"), ("large", "qcow2"), ("compressed", "qcow2"))
    }
    storage = member.block_storage

    def reasons(volume):
        messages = storage.get("/messages", microversion="3.5", params={"resource_uuid": volume.id}).json()["messages"]
        return " ".join(each["user_message"] for each in messages)

    with nearly_full(built_lab):
        volumes = {name: storage.create_volume(size=1, image_id=image.id) for name, image in images.items()}
        wait_available(storage.get_volume, volumes.pop("raw").id)
        for name, volume in volumes.items():
            wait_until(lambda id_=volume.id: storage.get_volume(id_).status == "error", f"{name} to fail", interval=2)
            assert "exceeds available space" in reasons(volume), name
    wait_available(storage.get_volume, storage.create_volume(size=1, image_id=images["compressed"].id).id)


@pytest.mark.parametrize(("service", "path"), [("glance", "/v2/images"), ("neutron", "/v2.0/networks")])
def test_an_api_reads_no_large_request(built_lab, member, service, path):
    headers = {"X-Auth-Token": member.auth_token, "Content-Type": "application/json", "Content-Length": str(9 * MIB)}
    trust = ssl.create_default_context(cafile=built_lab.state.vault().ca_file)
    port = built_lab.cloud.endpoints[service].vip_port
    with closing(HTTPSConnection(built_lab.cloud.vip, port, context=trust, timeout=20)) as connection:
        connection.request("POST", path, b" " * 65536, headers)
        assert connection.getresponse().status == 413


def test_glance_buffers_no_request_in_chunks_and_still_takes_a_large_image(built_lab, member):
    """It takes only image data in chunks. The answer comes although the body never ends."""
    headers = {"X-Auth-Token": member.auth_token, "Content-Type": "application/json", "Transfer-Encoding": "chunked"}
    trust = ssl.create_default_context(cafile=built_lab.state.vault().ca_file)
    port = built_lab.cloud.endpoints["glance"].vip_port
    with closing(HTTPSConnection(built_lab.cloud.vip, port, context=trust, timeout=20)) as connection:
        connection.request("POST", "/v2/images", b"10000\r\n" + b" " * 0x10000 + b"\r\n", headers)
        assert connection.getresponse().status == 400
    chunks = [b" " * MIB] * 8 + [b" "]
    api = member.image
    image = api.post("/images", json={"disk_format": "raw", "container_format": "bare"}).json()["id"]
    response = api.put(f"/images/{image}/file", data=iter(chunks), headers={"Content-Type": "application/octet-stream"})
    assert (response.status_code, api.get_image(image).size) == (204, 8 * MIB + 1)
