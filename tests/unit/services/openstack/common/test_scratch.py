"""What a customer's request writes on a controller has a limit, and a killed daemon's files are removed."""

from __future__ import annotations

import errno
import shlex
import shutil
import subprocess
import sys
from io import BytesIO
from types import SimpleNamespace

import pytest

from fournines.deploy.onhost import host_facts
from fournines.model.resources import File, Unit
from fournines.services import catalogue
from fournines.services.openstack.common.onhost.body_limit import limit_bodies
from fournines.services.openstack.common.onhost.scratch_mount import STAMP, Size
from fournines.services.openstack.patches.onhost import glance_free_space
from fournines.services.openstack.patches.onhost.cinder_conversion import report_full_area

GIB = 1 << 30
AREAS = [
    ("cinder", "cinder-volume", "conversion"),
    ("horizon", "horizon", "uploads"),
    ("glance", "glance-api", "staging"),
]


def unit_files(cloud, vault, service, unit):
    """The text of the files whose change restarts the unit."""
    found = list(catalogue()[service].resources(cloud, cloud.services[service].hosts[0], vault))
    (reads,) = (each.reads for each in found if isinstance(each, Unit) and each.name == f"{unit}.service")
    return "".join(each.content for each in found if isinstance(each, File) and each.path in reads)


def before_start(cloud, vault, service, unit, program):
    lines = unit_files(cloud, vault, service, unit).splitlines()
    (line,) = (line for line in lines if line.startswith("ExecStartPre=") and program in line)
    return shlex.split(line.removeprefix("ExecStartPre=").removeprefix("-"))


@pytest.mark.parametrize(
    ("service", "unit", "folder", "kept"),
    [
        ("cinder", "cinder-volume", "/var/lib/cinder/conversion", {STAMP, "lost+found"}),
        ("horizon", "horizon", "/var/lib/horizon/uploads", {STAMP, "lost+found"}),
        ("nova-compute", "nova-compute", "/var/lib/nova/instances/snapshots", set()),
    ],
)
def test_the_scratch_folder_is_emptied_before_start(cloud, vault, tmp_path, service, unit, folder, kept):
    here = tmp_path / "scratch"
    (here / "tmp1").mkdir(parents=True)
    (here / "tmp1/disk").write_text("of a guest")
    for name in ("tmp2", *kept):
        (here / name).write_text("of a volume")
    command = before_start(cloud, vault, service, unit, f"find {folder}")
    subprocess.run([str(here) if word == folder else word for word in command], check=True)
    assert {each.name for each in here.iterdir()} == kept


@pytest.mark.parametrize(("service", "unit", "name"), AREAS)
def test_each_area_is_mounted_before_its_daemon_starts(cloud, metal, vault, service, unit, name):
    folder = f"/var/lib/{service}/{name}"
    real = before_start(metal(**{service: {f"{name}_gigabytes": 7}}), vault, service, unit, "scratch_mount")
    assert real[-6:-2] == [folder, service, f"/var/lib/{service}-{name}.ext4", "7"]
    assert before_start(cloud, vault, service, unit, "scratch_mount")[-4:-2] == ["tmpfs", "0"]
    assert host_facts.disks(f"/dev/loop0 {folder} ext4 rw 0 0") == [], "a full area is no fault of the host"


def test_horizon_spools_uploads_in_its_area(cloud, vault):
    assert "FILE_UPLOAD_TEMP_DIR = '/var/lib/horizon/uploads'" in unit_files(cloud, vault, "horizon", "horizon")


@pytest.mark.parametrize(
    ("wanted", "free", "taken"), [(0, 9, 0.25), (0, 50, 10), (0, 900, 50), (0.5, 1, 0.5), (300, 900, 300)]
)
def test_most_of_the_disk_stays_free(wanted, free, taken):
    assert Size(wanted, 50, "option").on_disk(free * GIB) == taken * GIB


def test_a_size_that_would_crowd_the_database_is_refused():
    with pytest.raises(SystemExit, match=r"staging_gigabytes: 51 is over half of the 100\.0 GiB free"):
        Size(51, 50, "staging_gigabytes").on_disk(100 * GIB)


class ToolError(Exception):
    def __init__(self, stderr="", **_):
        self.stderr = stderr


class TooLargeError(ToolError):
    pass


@pytest.mark.parametrize(
    ("dest", "stderr", "raised"),
    [
        ("/area/tmp1", "error while writing at byte 0: No space left on device", TooLargeError),
        ("/nfs/volume", "error while writing at byte 0: No space left on device", ToolError),
        ("/area/tmp1", "Input/output error", ToolError),
    ],
)
def test_a_conversion_that_does_not_fit_is_reported_as_such(dest, stderr, raised):
    def convert(prefix, source, dest, out_format):
        raise ToolError(stderr)

    module = SimpleNamespace(
        _convert_image=convert,
        CONF=SimpleNamespace(image_conversion_dir="/area"),
        processutils=SimpleNamespace(ProcessExecutionError=ToolError),
        exception=SimpleNamespace(ImageTooBig=TooLargeError),
    )
    report_full_area(module)
    with pytest.raises(ToolError) as caught:
        module._convert_image((), "source", dest, "raw")
    assert caught.type is raised


def test_a_request_is_read_only_up_to_the_limit_unless_it_is_streamed(monkeypatch):
    monkeypatch.setitem(sys.modules, "webob.exc", SimpleNamespace(HTTPRequestEntityTooLarge=TooLargeError))

    def application(environ, start):
        start(f"200 {len(environ['wsgi.input'].read())}", [])

    def send(path, size, **headers):
        statuses = []
        environ = {"REQUEST_METHOD": "PUT", "PATH_INFO": path, "wsgi.input": BytesIO(bytes(size)), **headers}
        limit_bodies(application, 10, "PUT /file")(environ, lambda status, headers: statuses.append(status))
        return statuses[0]

    assert send("/", 10, CONTENT_LENGTH="10") == send("/", 10, HTTP_TRANSFER_ENCODING="chunked") == "200 10"
    assert send("/file", 11, CONTENT_LENGTH="11") == send("/file", 11, HTTP_TRANSFER_ENCODING="chunked") == "200 11"
    assert send("/file/", 11, CONTENT_LENGTH="11").startswith("413")
    with pytest.raises(TooLargeError):
        send("/", 11, HTTP_TRANSFER_ENCODING="chunked")


@pytest.mark.parametrize(("path", "encoding"), [("/file", "chunked"), ("/", "identity")])
def test_glance_reads_only_image_data_past_the_limited_input(path, encoding):
    environ = {"REQUEST_METHOD": "PUT", "PATH_INFO": path, "HTTP_TRANSFER_ENCODING": "chunked", "wsgi.input": None}
    assert limit_bodies(lambda own, _: own["HTTP_TRANSFER_ENCODING"], 10, "PUT /file")(environ, None) == encoding


@pytest.mark.parametrize("service", ["glance", "neutron", "barbican"])
def test_apis_have_that_limit(cloud, vault, service):
    assert "body-limit = 8388608" in unit_files(cloud, vault, service, f"{service}-api")


def test_images_on_a_controller_leave_room_for_the_database(tmp_path, monkeypatch):
    written = []

    class Store:
        WRITE_CHUNKSIZE = 1
        datadir = str(tmp_path)

        def add(self, image_id, image_file):
            for chunk in image_file:
                written.append(chunk)

    driver = SimpleNamespace(Store=Store, utils=SimpleNamespace(chunkreadable=lambda data, size: data))
    monkeypatch.setitem(sys.modules, "glance_store._drivers.filesystem", driver)
    monkeypatch.setattr(glance_free_space, "FOLDER", str(tmp_path))
    monkeypatch.setattr(glance_free_space, "_SYSTEM_DISK", str(tmp_path))
    monkeypatch.setattr(shutil, "disk_usage", lambda path: SimpleNamespace(free=10 - len(written)))
    glance_free_space.keep_free(8)
    with pytest.raises(OSError, match="No space") as caught:
        Store().add("id", [b"x"] * 9)
    assert (caught.value.errno, written) == (errno.ENOSPC, [b"x"] * 2)
