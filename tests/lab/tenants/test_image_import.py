"""A member imports images by glance-direct, and cannot fill the controller's disk."""

import json
import subprocess
import threading
from contextlib import closing, contextmanager
from http.server import BaseHTTPRequestHandler, HTTPServer
from pathlib import Path

import pytest
from everyday_support import connect, qcow2_guest
from running_lab import wait_until

from fournines.clients.demo.guest import image as guest_image
from fournines.events import silent
from fournines.services.openstack.glance_staging import FOLDER

pytestmark = [pytest.mark.lab, pytest.mark.timeout(1800)]

MIB = 1 << 20
DATA = b"image data" * 100


class Images:
    """A member's, in a cloud with one controller."""

    def __init__(self, lab, api):
        self.lab, self.api, self.created = lab, api, []

    def create(self, disk_format="raw"):
        fields = {"name": "imported", "disk_format": disk_format, "container_format": "bare"}
        self.created.append(self.api.post("/images", json=fields).json()["id"])
        return self.created[-1]

    def stage(self, image, data):
        return self.api.put(f"/images/{image}/stage", data=data, headers={"Content-Type": "application/octet-stream"})

    def staged(self, data=DATA, disk_format="raw"):
        image = self.create(disk_format)
        assert self.stage(image, data).status_code == 204
        return image

    def start_import(self, image, **more):
        return self.api.post(f"/images/{image}/import", json={"method": {"name": "glance-direct", **more}})

    def show(self, image):
        return self.api.get(f"/images/{image}").json()

    def wait(self, image, status, timeout=180):
        wait_until(lambda: self.show(image).get("status") == status, f"the image to be {status}", timeout, 1)

    def assert_imports(self, image, data=DATA):
        assert self.start_import(image).status_code == 202
        self.wait(image, "active")
        assert self.api.get(f"/images/{image}/file").content == data

    def has_file(self, image):
        return image in self.lab.on("c1", "ls", FOLDER)

    def sql(self, statement):
        self.lab.on("c1", "mariadb", "glance", "-e", statement)


@pytest.fixture(scope="module")
def member(built_lab):
    with closing(connect(Path(built_lab.json("project", "add", "importer")["clouds_yaml"]), "importer")) as found:
        yield found


@pytest.fixture
def images(lab, member):
    found = Images(lab, member.image)
    yield found
    for image in found.created:
        member.image.delete_image(image)


@pytest.fixture
def nearly_full(lab):
    """As if other projects had staged all but 8 MiB. Uploading that much would take minutes here."""
    size, free = map(int, lab.on("c1", "df", "-B1", "--output=size,avail", FOLDER).split()[-2:])
    assert size == 1024 * MIB
    lab.on("c1", "fallocate", "--length", str(free - 8 * MIB), f"{FOLDER}/others")
    yield
    lab.on("c1", "rm", f"{FOLDER}/others")


def qcow2(folder, size, *commands):
    file = folder / "image.qcow2"
    subprocess.run(["qemu-img", "create", "-q", "-f", "qcow2", file, size], check=True)
    for command in commands:
        subprocess.run(["qemu-io", "-c", command, file], check=True)
    return file.read_bytes()


def test_a_qcow2_image_is_imported_as_raw(images, member, tmp_path):
    assert images.api.get("/info/import").json()["import-methods"]["value"] == ["glance-direct"]
    formats = {"disk_format": "qcow2", "container_format": "bare"}
    image = member.image.create_image("imported", filename=str(qcow2_guest(tmp_path)), use_import=True, **formats).id
    images.created.append(image)
    images.wait(image, "active")
    assert images.show(image)["disk_format"] == "raw"
    assert images.api.get(f"/images/{image}/file").content == guest_image.ensure(silent).read_bytes()
    wait_until(lambda: not images.has_file(image), "the staged data to be deleted")


def test_a_full_staging_area_refuses_the_upload_and_loses_nothing(images, nearly_full):
    earlier, large = images.staged(), images.create()
    # With a Content-Length, and chunked.
    for data in (bytes(48 * MIB), iter([bytes(MIB)] * 48)):
        response = images.stage(large, data)
        assert (response.status_code, "storage media is full" in response.text) == (413, True), response.text
        assert (images.show(large)["status"], images.has_file(large)) == ("queued", False)
    images.assert_imports(earlier)
    assert images.stage(large, DATA).status_code == 204
    images.assert_imports(large)


def test_a_conversion_cannot_outgrow_the_staging_area(images, nearly_full, tmp_path):
    image = images.staged(qcow2(tmp_path, "32M", "write -q -c -P 1 0 32M"), "qcow2")
    assert images.start_import(image).status_code == 202
    images.wait(image, "queued")
    assert images.show(image)["os_glance_failed_import"] == "ceph"
    wait_until(lambda: not images.has_file(image), "the staged data to be deleted")


def test_only_staged_data_is_imported(images):
    image, other = images.staged(), images.staged(b"other data" * 100)
    response = images.start_import(image, uri=f"file://{FOLDER}/{other}")
    assert (response.status_code, "web-download takes a" in response.text) == (400, True)
    images.assert_imports(image)


def test_staged_data_expires(lab, images):
    old, new = images.staged(), images.staged()
    images.sql(f"UPDATE images SET updated_at = updated_at - INTERVAL 7 HOUR WHERE id = '{old}'")
    lab.on("c1", "sh", "-c", f"touch -d '-7 hours' {FOLDER}/{old} && systemctl start glance-staging.service")
    images.wait(old, "queued")
    assert images.stage(old, DATA).status_code == 204
    for image in (old, new):
        images.assert_imports(image)


@contextmanager
def other_controller(lab):
    """Its URL and the requests that it gets. It accepts them all."""
    requests = []

    class Handler(BaseHTTPRequestHandler):
        def do_POST(self):
            body = json.loads(self.rfile.read(int(self.headers["Content-Length"])))
            requests.append((self.path, self.headers["X-Auth-Token"], body))
            self.send_response(202)
            self.end_headers()

    with HTTPServer((str(lab.cloud.networks["management"].gateway), 0), Handler) as server:
        threading.Thread(target=server.serve_forever).start()
        try:
            yield "http://{}:{}".format(*server.server_address), requests
        finally:
            server.shutdown()


def test_an_import_goes_to_the_controller_that_staged_and_a_dead_one_blocks_no_deletion(lab, images, member):
    image = images.staged()
    with other_controller(lab) as (url, requests):
        where = f"image_id = '{image}' AND name = 'os_glance_stage_host'"
        images.sql(f"UPDATE image_properties SET value = '{url}' WHERE {where}")
        assert images.start_import(image).status_code == 202
    assert requests == [(f"/v2/images/{image}/import", member.auth_token, {"method": {"name": "glance-direct"}})]
    response = images.start_import(image)
    assert (response.status_code, "Stage host is unavailable" in response.text) == (504, True)
    assert images.api.delete(f"/images/{image}").status_code == 204


def test_an_import_that_dies_can_be_repeated(lab, images, tmp_path):
    waiting, image = images.staged(), images.staged(qcow2(tmp_path, "20G"), "qcow2")
    assert images.start_import(image).status_code == 202
    is_marked = f'for fd in $(find /proc/[0-9]*/fd -lname "*fournines-work*"); do cat $fd; done | grep -q {image}'
    is_copying = f"rbd --id glance info images/{image}"
    script = f"until {is_copying}; do sleep 1; done; {is_marked} && systemctl kill -s KILL glance-api"
    lab.on("c1", "timeout", "60", "sh", "-c", script)
    images.sql(f"UPDATE tasks SET updated_at = updated_at - INTERVAL 5 MINUTE WHERE image_id = '{image}'")
    wait_until(lambda: images.api.get(f"/images/{image}").ok, "Glance to return", 180, 2)
    images.wait(image, "queued", 300)
    images.assert_imports(waiting)
    lab.on("c1", "sh", "-c", f"touch -c -d '-1 minute' {FOLDER}/{image}* && systemctl start glance-staging.service")
    assert not images.has_file(image)
    assert images.stage(image, DATA).status_code == 204
    images.assert_imports(image)
