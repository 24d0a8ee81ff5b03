"""Ceph with two device classes and a replication network."""

from __future__ import annotations

import json
import os
from pathlib import Path
from typing import Any

import pytest
from running_lab import RunningLab, error_codes, wait_available, wait_until

pytestmark = [
    pytest.mark.lab,
    pytest.mark.timeout(900),
    pytest.mark.skipif(os.geteuid() != 0, reason="a lab needs root: namespaces, mounts and cgroups"),
]


def on_monitor(lab: RunningLab, *command: str) -> Any:
    return json.loads(lab.on(lab.cloud.services["ceph"].hosts[0].name, *command, "--format", "json"))


@pytest.mark.parametrize(
    ("pool", "device_class"),
    [
        *((pool, "nvme") for pool in (".mgr", "images", "vms", "volumes", "volumes-nvme")),
        *((pool, "hdd") for pool in ("volumes-hdd", "backups", "default.rgw.buckets.data")),
    ],
)
def test_a_pool_is_on_its_class_only(lab: RunningLab, pool: str, device_class: str) -> None:
    own = on_monitor(lab, "ceph", "osd", "crush", "class", "ls-osd", device_class)
    groups = on_monitor(lab, "ceph", "pg", "ls-by-pool", pool)["pg_stats"]
    assert len(own) == 3
    assert {osd for group in groups for osd in group["acting"]} == {*own}


def test_the_volume_type_chooses_the_pool(lab: RunningLab, sdk: Any) -> None:
    cinder = sdk.block_storage
    pools = {"nvme": "volumes-nvme", "hdd": "volumes-hdd", "__DEFAULT__": "volumes"}
    volumes = {pool: cinder.create_volume(size=1, name="test-class", volume_type=kind) for kind, pool in pools.items()}
    try:
        for pool, volume in volumes.items():
            wait_available(cinder.get_volume, volume.id)
            assert f"volume-{volume.id}" in on_monitor(lab, "rbd", "ls", pool)
    finally:
        for volume in volumes.values():
            cinder.delete_volume(volume)
        wait_until(lambda: not list(cinder.volumes(name="test-class")), "the volumes to be deleted")


def test_osds_replicate_over_their_own_network(lab: RunningLab) -> None:
    osds = on_monitor(lab, "ceph", "osd", "dump")["osds"]
    for key, network in (("public_addrs", "storage"), ("cluster_addrs", "replication")):
        used = {each["addr"].split(":")[0] for osd in osds for each in osd[key]["addrvec"]}
        assert used == {str(host.addresses[network]) for host in lab.cloud.having("storage")}


def test_swapping_the_classes_of_disks_is_refused(lab: RunningLab, tmp_path: Path) -> None:
    swap = ("class: nvme", "class: was"), ("class: hdd", "class: nvme"), ("class: was", "class: hdd")
    refused = lab.nines("plan", file=lab.edited_file(tmp_path, *swap), exits=(1,))
    assert error_codes(refused.stderr) == {"PREFLIGHT-BLOCKED"}
    assert all(f"osd.{each} " in refused.stderr for each in on_monitor(lab, "ceph", "osd", "ls"))
