"""Images, volumes and backups in Ceph: clones, capacity, and disk replacement."""

from __future__ import annotations

import hashlib
import os
import secrets
from pathlib import Path
from typing import Any

import pytest
from running_lab import RunningLab, error_codes, status_lines, wait_available, wait_until

pytestmark = [
    pytest.mark.lab,
    pytest.mark.timeout(900),
    pytest.mark.skipif(os.geteuid() != 0, reason="a lab needs root: namespaces, mounts and cgroups"),
]

MIB = 1 << 20


def rbd(lab: RunningLab, *args: str) -> str:
    return lab.on("s1", "rbd", *args)


def test_a_volume_is_a_clone_of_its_image_and_can_be_restored_from_a_backup(
    lab: RunningLab, sdk: Any, tmp_path: Path
) -> None:
    cinder = sdk.block_storage
    raw = tmp_path / "image.raw"
    raw.write_bytes(secrets.token_bytes(MIB) * 64)
    image = sdk.image.create_image(
        name="test", filename=str(raw), disk_format="raw", container_format="bare", wait=True, validate_checksum=False
    )
    volume = cinder.create_volume(size=1, name="test", image_id=image.id)
    wait_available(cinder.get_volume, volume.id)
    name = f"volumes/volume-{volume.id}"
    assert f"parent: images/{image.id}@snap" in rbd(lab, "info", name), "a copy, not a clone"
    used = int(rbd(lab, "du", "--format", "json", name).split('"used_size":')[1].split("}")[0].split(",")[0])
    assert used < 8 * MIB, "a clone should use almost no space"

    backup = cinder.create_backup(volume_id=volume.id, name="test")
    wait_available(cinder.get_backup, backup.id)
    empty = cinder.create_volume(size=1, name="test-restored")
    wait_available(cinder.get_volume, empty.id)
    cinder.restore_backup(backup, volume_id=empty.id)
    wait_until(lambda: cinder.get_volume(empty.id).status == "available", "the backup to be restored")
    restored = lab.on(
        "s1", "sh", "-c", f"rbd export --no-progress volumes/volume-{empty.id} - | head -c {64 * MIB} | sha256sum"
    )
    assert restored.split()[0] == hashlib.sha256(raw.read_bytes()).hexdigest()

    cinder.delete_backup(backup)
    wait_until(lambda: not list(cinder.backups(name="test")), "the backup to be deleted")
    for each in (volume, empty):
        cinder.delete_volume(each)
    wait_until(lambda: not [v for v in cinder.volumes() if v.name.startswith("test")], "the volumes to be deleted")
    sdk.image.delete_image(image)


def test_clients_can_access_only_their_own_pools(lab: RunningLab) -> None:
    """Glance's key cannot list volumes, and only the glance user can read it."""
    command = "rbd --id glance --keyring /etc/ceph/ceph.client.glance.keyring ls volumes"
    output = lab.on("c1", "sh", "-c", f"{command} 2>&1 && echo OPEN || echo closed").splitlines()
    assert output[-1] == "closed", output
    assert lab.on("c1", "stat", "-c", "%U %a", "/etc/ceph/ceph.client.glance.keyring").split() == ["glance", "600"]


def test_daemons_use_only_the_encrypted_protocol(lab: RunningLab) -> None:
    for option in ("ms_cluster_mode", "ms_service_mode", "ms_client_mode"):
        assert lab.on("s2", "ceph", "config", "show", "osd.2", option).strip() == "secure"
    listening = lab.on("s2", "ss", "-Htlnp").splitlines()
    assert not [line for line in listening if ":6789 " in line], "the msgr1 port is open"


def test_status_reports_ceph_health_and_usage(lab: RunningLab) -> None:
    lab.wait_healthy()
    found = lab.json("status")
    assert found["quorum"]["ceph"]["members"] == 3
    assert any("HEALTH_OK" in line for line in status_lines(found, "CEPH-HEALTH")), found["lines"]
    assert any("no host to spare" in line for line in status_lines(found, "CEPH-USAGE")), found["lines"]


def with_disks(lab: RunningLab, folder: Path, disks: str) -> Path:
    return lab.edited_file(folder, ("disks: {a: {}, b: {}}", f"disks: {disks}"))


def checksums(lab: RunningLab, *volumes: str) -> dict[str, str]:
    script = f"for v in {' '.join(volumes)}; do echo $v $(rbd export --no-progress volumes/$v - | md5sum); done"
    return {line.split()[0]: line.split()[1] for line in lab.on("s1", "sh", "-c", script).splitlines()}


def test_a_disk_with_data_is_refused_and_disks_are_replaced_without_loss(
    lab: RunningLab, sdk: Any, tmp_path: Path
) -> None:
    """Replaces disks on all hosts at once: some data has every replica on outgoing disks, one of which is dead."""
    disk = lab.state.lab / "hosts/s2/disks/c"
    with disk.open("wb") as file:
        file.write(secrets.token_bytes(MIB))
        file.truncate(8 << 30)
    replaced = with_disks(lab, tmp_path, "{a: {}, c: {}}")
    output = lab.nines("up", file=replaced, exits=(5,)).stderr
    assert "DEVICE-NOT-EMPTY" in error_codes(output), output
    assert "s2: ceph-osd: /srv/disks/c: " in output
    assert "--wipe s2-c" in output
    assert lab.on("s1", "ceph", "osd", "ls").split() == ["0", "1", "2", "3", "4", "5"], "the refused run changed OSDs"

    cinder = sdk.block_storage
    volume = cinder.create_volume(size=1, name="test-kept")
    wait_available(cinder.get_volume, volume.id)
    write = (
        "dd if=/dev/urandom bs=1M count=300 status=none | rbd import --no-progress - volumes/test-data; rbd ls volumes"
    )
    assert f"volume-{volume.id}" in lab.on("s1", "sh", "-c", write)
    # Not all volumes: the guest writes to its own every second.
    volumes = ("test-data", f"volume-{volume.id}")
    before = checksums(lab, *volumes)
    try:
        (lab.state.lab / "hosts/s3/disks/b").unlink()
        lab.on("s3", "systemctl", "kill", "--signal=KILL", "ceph-osd@5.service")
        lab.nines("apply")
        status = lab.json("status", exits=(0, 1))
        dead = [line for line in status_lines(status, "CEPH-DISK-DEAD") if line in status["problems"]]
        assert any("/srv/disks/b of osd.5 " in line for line in dead), status["lines"]
        lab.nines("up", "--wipe", "s2-c", file=replaced)
        assert lab.on("s1", "ceph", "osd", "ls").split() == ["0", "2", "4", "6", "7", "8"]
        assert checksums(lab, *volumes) == before
        # Revert, which reuses the name of a removed disk.
        lab.nines("up")
        assert lab.on("s1", "ceph", "osd", "ls").split() == ["0", "1", "2", "3", "4", "5"]
        assert checksums(lab, *volumes) == before
    finally:
        lab.on("s1", "rbd", "rm", "--no-progress", "volumes/test-data")
        cinder.delete_volume(volume)
    lab.wait_healthy()


def test_removing_too_many_disks_is_refused(lab: RunningLab, tmp_path: Path) -> None:
    head = "  s[1-3]:\n    roles: [storage]\n    rack: r[1-3]\n"
    fewer = lab.edited_file(tmp_path, (head, head.replace("[1-3]", "[1-2]")), ("[31-33]", "[31-32]"))
    output = lab.nines("plan", file=fewer, exits=(2,)).stderr
    assert "FILE-SERVICE-CONFIG" in error_codes(output), output
    assert "3 copies in 3 different hosts, and 2 hosts have the role storage" in output
