"""OSDs that share a block.db device, with Ceph's own tools on loop devices. A lab's hosts have no block devices."""

from __future__ import annotations

import json
import os
import subprocess
from collections.abc import Generator
from concurrent.futures import ThreadPoolExecutor
from dataclasses import dataclass
from pathlib import Path

import pytest
from image_sandbox import Sandbox, default_image, sandbox
from running_lab import REPOSITORY

from fournines.model import load
from fournines.programs import on_host
from fournines.services import catalogue
from fournines.services.ceph import cluster as ceph
from fournines.state import Vault

pytestmark = [
    pytest.mark.lab,
    pytest.mark.skipif(os.geteuid() != 0 or not Path("/dev/loop-control").exists(), reason="needs loop devices"),
]
DISKS = (
    "disks: {d1: {device: /dev/disk/by-path/a, gigabytes: 4000}, d2: {device: /dev/disk/by-path/b, gigabytes: 4000}}"
)


@dataclass
class StorageHost:
    box: Sandbox
    folder: Path
    db: str

    def apply(self, *names: str, slots: int | None = None) -> str:
        """Does to the disks what an apply does. Returns the output of an obstacle, if there is one."""
        more = f", db_slots: {slots}" if slots else ""
        disks = ", ".join(f"{name}: {{device: /srv/{name}, db: {self.db}{more}}}" for name in names)
        text = (REPOSITORY / "tests/support/good.yaml").read_text().replace(DISKS, f"disks: {{{disks}}}", 1)
        (self.folder / "cloud.yaml").write_text(text)
        cloud, vault = load(self.folder / "cloud.yaml", catalogue()), Vault(self.folder / "vault")
        service, host = catalogue()["ceph-osd"], cloud.host("sto1")
        *_, obstacle = (each for each in service.preflight_checks(cloud, vault) if each.host == host.name)
        if (found := self.box.check(obstacle.found)).returncode == 0:
            return found.stdout
        assert not found.stderr
        self.box.run("truncate", "--size=4G", *(f"/srv/{name}" for name in names))
        self.box.install(service.resources(cloud, host, vault))
        ids = [str(osd.id) for osd in ceph.osds(cloud, vault) if osd.host == host]
        with ThreadPoolExecutor() as threads:
            list(threads.map(lambda id_: self.box.run("python3", f"{ceph.LIBRARY}/ceph_osd_store.py", id_), ids))
        self.remove_others(*ids)
        return ""

    def remove_others(self, *ids: str) -> None:
        self.box.run("python3", "-c", on_host("ceph_osd_remove.py"), "end", ",".join(ids))

    def stores(self) -> dict[str, tuple[str, int]]:
        """Disk -> (the number of its share, its size in MiB), once Ceph has found the store consistent."""
        found: dict[str, tuple[str, int]] = {}
        for folder in self.box.run("sh", "-c", "ls -d /var/lib/ceph/osd/*").split():
            self.box.run("ceph-bluestore-tool", "fsck", "--path", folder)
            block, db = self.box.run("readlink", f"{folder}/block", f"{folder}/block.db").split()
            label = json.loads(self.box.run("ceph-bluestore-tool", "show-label", "--dev", db))[db]
            found[Path(block).name] = db.removeprefix(self.db), label["size"] >> 20
        return found


@pytest.fixture
def host(lab_state: None, tmp_path: Path) -> Generator[StorageHost]:
    with (tmp_path / "db").open("wb") as file:
        file.truncate(6146 << 20)
    db = subprocess.check_output(["losetup", "--find", "--show", "--partscan", tmp_path / "db"], text=True).strip()
    try:
        with sandbox(tmp_path / "sandbox", default_image(), private_address="10.20.2.31") as box:
            box.run("mount", "-t", "sysfs", "sysfs", "/sys")
            # There is no systemd to prepare and stop the units.
            box.run(*ceph.CREATE_RUN_DIR[1].split())
            box.run("ln", "-sf", "/bin/true", "/usr/bin/systemctl")
            yield StorageHost(box, tmp_path, db)
    finally:
        os.chown(db, 0, 0)
        subprocess.run(["losetup", "--detach", db], check=True)


def test_shares_are_equal_and_stay_while_siblings_come_and_go(host: StorageHost) -> None:
    assert host.apply("a", "b", slots=3) == ""
    assert host.stores() == {"a": ("p1", 2048), "b": ("p2", 2048)}
    with open(f"{host.db}p2", "rb"):
        assert host.apply("a", "b", "c") == "", "the spare share, while a sibling is in use"
        assert "0 of 3" in host.apply("b", "c", "d")
        assert "3 shares" in host.apply("a", "b", "c", slots=4)
        assert host.apply("b") == ""
        assert host.apply("b", "d") == ""
    assert host.stores() == {"b": ("p2", 2048), "d": ("p1", 2048)}

    host.remove_others()
    assert host.apply("e") == ""
    assert host.stores() == {"e": ("", 6146)}
    assert "osd." in host.apply("e", "f"), "a whole device cannot be divided under its OSD"
