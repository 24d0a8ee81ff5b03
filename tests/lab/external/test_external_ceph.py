"""A cloud on somebody else's Ceph, whose pools and users have other names than ours."""

from __future__ import annotations

import json
import os
import secrets
from collections.abc import Generator
from pathlib import Path
from typing import Any

import pytest
from external_ceph import FSID, POOLS
from openstack.config import OpenStackConfig
from openstack.connection import Connection
from running_lab import RunningLab, error_codes, status_lines, wait_available, wait_until

from fournines.model.names import DEMO

pytestmark = [
    pytest.mark.lab,
    pytest.mark.timeout(1800),
    pytest.mark.skipif(os.geteuid() != 0, reason="a lab needs root: namespaces, mounts and cgroups"),
]


@pytest.fixture
def admin(external_lab: RunningLab) -> Generator[Any]:
    files = OpenStackConfig(config_files=[str(external_lab.state.clouds_yaml)], load_envvars=False)
    with Connection(config=files.get_one(cloud=external_lab.cloud.name)) as connection:
        yield connection


def rbd(lab: RunningLab, *arguments: str) -> Any:
    return json.loads(lab.on("c1", "rbd", "--id", "openstack", "--format", "json", *arguments))


def test_a_guests_disk_is_a_clone_of_its_image(external_lab: RunningLab, admin: Any) -> None:
    image, flavor = admin.image.find_image(DEMO), admin.compute.find_flavor(DEMO)
    server = admin.compute.create_server(name="cloned", image_id=image.id, flavor_id=flavor.id, networks="none")
    try:
        admin.compute.wait_for_server(server, wait=300)
        assert rbd(external_lab, "info", f"{POOLS['vms']}/{server.id}_disk")["parent"]["pool"] == POOLS["images"]
    finally:
        admin.compute.delete_server(server)
        admin.compute.wait_for_delete(server)


def test_a_volume_is_cloned_backed_up_and_attached(external_lab: RunningLab, admin: Any, tmp_path: Path) -> None:
    cinder, raw = admin.block_storage, tmp_path / "image.raw"
    raw.write_bytes(secrets.token_bytes(1 << 20))
    image = admin.image.create_image(name="test", filename=str(raw), disk_format="raw", container_format="bare")
    volume = cinder.create_volume(size=1, name="test", image_id=image.id)
    wait_available(cinder.get_volume, volume.id)
    assert rbd(external_lab, "info", f"{POOLS['volumes']}/volume-{volume.id}")["parent"]["image"] == image.id
    admin.image.delete_image(image, ignore_missing=False)

    backup = cinder.create_backup(volume_id=volume.id, name="test")
    wait_available(cinder.get_backup, backup.id)
    assert any(volume.id in name for name in rbd(external_lab, "ls", POOLS["backups"]))

    wait_available(cinder.get_volume, volume.id)
    server = next(admin.compute.servers(all_projects=True, status="ACTIVE"))
    admin.compute.create_volume_attachment(server, volume=volume.id)
    wait_until(lambda: cinder.get_volume(volume.id).status == "in-use", "the volume to be attached")
    assert rbd(external_lab, "status", f"{POOLS['volumes']}/volume-{volume.id}")["watchers"]
    admin.compute.delete_volume_attachment(server, volume.id)
    wait_available(cinder.get_volume, volume.id)


def test_status_calls_its_health_unknown(external_lab: RunningLab) -> None:
    status = external_lab.wait_healthy()
    assert status_lines(status, "CEPH-EXTERNAL")
    assert "ceph" not in status["quorum"]
    assert "instance-ha" in status["hosts"]["c1"]["services"]
    assert "radosgw" not in external_lab.cloud.services


@pytest.mark.parametrize(
    ("changes", "named"),
    [
        ([("name: pictures", "name: reader"), ("pictures.key", "reader.key")], "ceph auth caps client.reader"),
        ([("name: fencer", "name: reader"), ("fencer.key", "reader.key")], "osd blocklist"),
        ([("pictures.key", "reader.key")], "client.pictures"),
        ([(POOLS["vms"], "absent")], "ceph osd pool create absent"),
        ([(FSID, FSID.replace("5", "6"))], FSID),
    ],
)
def test_what_would_not_work_is_refused_before_any_change(
    external_lab: RunningLab, tmp_path: Path, changes: list[tuple[str, str]], named: str
) -> None:
    refused = external_lab.nines("plan", file=external_lab.edited_file(tmp_path, *changes), exits=(1,))
    assert error_codes(refused.stderr) == {"PREFLIGHT-BLOCKED"}
    assert named in " ".join(refused.stderr.split())
