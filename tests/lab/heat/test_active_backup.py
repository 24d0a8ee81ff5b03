"""Active/backup cinder-volume: Pacemaker runs a single instance on one controller."""

from __future__ import annotations

import os
import time
from pathlib import Path
from typing import Any

import pytest
from running_lab import RunningLab, wait_available, wait_until

pytestmark = [
    pytest.mark.lab,
    pytest.mark.timeout(1800),
    pytest.mark.skipif(os.geteuid() != 0, reason="a lab needs root: namespaces, mounts and cgroups"),
]

CONTROLLERS = ("c1", "c2", "c3")


def volume_hosts(lab: RunningLab, hosts: tuple[str, ...] = CONTROLLERS) -> list[str]:
    """Those of the hosts on which cinder-volume runs."""
    state = ("systemctl", "show", "--property=ActiveState", "--value", "cinder-volume.service")
    return [host for host in hosts if lab.on(host, *state).strip() != "inactive"]


def remove_volume_services(lab: RunningLab) -> None:
    """Stop every cinder-volume and delete its service record.

    A cloud normally never changes its strategy. If it does, Cinder would list the old services as down forever.
    """
    on = [host for host in CONTROLLERS if lab.power(host).power() == "on"]
    resource = "crm_resource --resource cinder-volume"
    stopped = f"{resource} --meta --set-parameter target-role --parameter-value Stopped && crm_resource --wait"
    lab.on(on[0], "sh", "-ec", f"if {resource} --locate; then {stopped}; fi")
    for host in on:
        lab.on(host, "systemctl", "stop", "cinder-volume.service")
    forget = "UPDATE cinder.services SET deleted = 1, deleted_at = NOW() WHERE `binary` = 'cinder-volume'"
    lab.on(on[0], "mariadb", "-e", forget)


def test_volumes_fail_over_to_another_controller(lab: RunningLab, sdk: Any, tmp_path: Path):
    cinder = sdk.block_storage
    file = lab.edited_file(tmp_path, services="  cinder: {strategy: active-backup}\n")
    remove_volume_services(lab)
    try:
        lab.nines("apply", file=file, timeout=1200)
        volume = cinder.create_volume(size=1, name="test-moved")
        wait_available(cinder.get_volume, volume.id)

        (holder,) = volume_hosts(lab)
        lab.power(holder).power_off()
        others = tuple(host for host in CONTROLLERS if host != holder)
        wait_until(lambda: len(volume_hosts(lab, others)) == 1, "Pacemaker to start cinder-volume elsewhere", 300)
        # The new instance has the same name in Cinder, so it owns the volumes of the old one.
        end = time.monotonic() + 300
        cinder.extend_volume(volume, 2)
        while (now := cinder.get_volume(volume.id)).status != "available" or now.size != 2:
            assert now.status in ("available", "extending"), now.status
            assert time.monotonic() < end, now.status
            time.sleep(0.5)
        cinder.delete_volume(volume)
        wait_until(lambda: not list(cinder.volumes(name="test-moved")), "the volume to be deleted", 300)
    finally:
        remove_volume_services(lab)
        lab.nines("up", "--no-guest", timeout=1500)
    assert volume_hosts(lab) == [*CONTROLLERS], "every controller must run cinder-volume again"
    lab.wait_healthy()
