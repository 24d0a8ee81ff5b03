"""`--wipe` allows erasing the named disk, and no other."""

from __future__ import annotations

from pathlib import Path

import pytest

from fournines.cli.clouds import allow_wipe, load
from fournines.errors import NinesError
from fournines.model import Cloud
from fournines.model.resources import Disk
from fournines.services import catalogue
from fournines.state import State

REPOSITORY = Path(__file__).parents[3]


@pytest.fixture
def cloud(tmp_path: Path) -> Cloud:
    """The lab, with a block.db device for each disk."""
    text = (REPOSITORY / "clouds/lab.yaml").read_text(encoding="utf-8")
    plain = "disks: {a: {}, b: {}}"
    assert plain in text
    file = tmp_path / "lab.yaml"
    file.write_text(text.replace(plain, "disks: {a: {db_gigabytes: 1}, b: {db_gigabytes: 1}}"), encoding="utf-8")
    return load(str(file))


def erasable(cloud: Cloud, state: State) -> set[tuple[str, str]]:
    """(host, path) of the disks that may be erased."""
    service = catalogue()["ceph-osd"]
    return {
        (host.name, each.path)
        for host in cloud.services["ceph-osd"].hosts
        for each in service.resources(cloud, host, state.vault())
        if isinstance(each, Disk) and each.wipe
    }


def test_only_the_named_disk_may_be_erased(cloud: Cloud, tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setenv("NINES_STATE", str(tmp_path / "state"))
    state = State(cloud.name)
    assert erasable(cloud, state) == set()
    assert erasable(allow_wipe(cloud, ["s2-a"]), state) == {("s2", "/srv/disks/a")}, (
        "its block.db may belong to another disk"
    )
    assert erasable(allow_wipe(cloud, ["s2:/srv/disks/a.db"]), state) == {("s2", "/srv/disks/a.db")}


@pytest.mark.parametrize("name", ["s2-c", "s2:/srv/disks/a", "/srv/disks/a.db"])
def test_an_unknown_disk_is_refused(cloud: Cloud, name: str) -> None:
    with pytest.raises(NinesError) as caught:
        allow_wipe(cloud, [name])
    assert caught.value.code == "WIPE-DISK-UNKNOWN"
    assert name in caught.value.message


def test_a_disk_without_a_serial_number_is_named_by_host_and_device(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setenv("NINES_STATE", str(tmp_path))
    metal = load("metal-example")
    state = State(metal.name)
    disks = catalogue()["ceph-osd"].resources(metal, metal.host("sto2"), state.vault())
    called = next(each.called for each in disks if isinstance(each, Disk))
    assert called == "sto2:/dev/disk/by-path/pci-0000:3b:00.0-sas-phy0-lun-0"
    assert erasable(allow_wipe(metal, [called]), state) == {("sto2", called.partition(":")[2])}
