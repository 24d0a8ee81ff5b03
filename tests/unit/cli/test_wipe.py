"""`--wipe` frees the disk that was named, and no other."""

from __future__ import annotations

from pathlib import Path

import pytest

from fournines.cli.clouds import load, wiping
from fournines.errors import NinesError
from fournines.model import Cloud
from fournines.model.resources import Disk
from fournines.services import catalogue
from fournines.state import State

REPOSITORY = Path(__file__).parents[3]


@pytest.fixture
def cloud(tmp_path: Path) -> Cloud:
    """Each disk with a device for block.db."""
    text = (REPOSITORY / "clouds/lab.yaml").read_text(encoding="utf-8")
    plain = "disks: {a: {}, b: {}}"
    assert plain in text
    file = tmp_path / "lab.yaml"
    file.write_text(text.replace(plain, "disks: {a: {db_gigabytes: 1}, b: {db_gigabytes: 1}}"), encoding="utf-8")
    return load(str(file))


def free(cloud: Cloud, state: State) -> set[tuple[str, str]]:
    """Disks that may be made empty: host, path."""
    service = catalogue()["ceph-osd"]
    return {
        (host.name, each.path)
        for host in cloud.services["ceph-osd"].hosts
        for each in service.resources(cloud, host, state.vault())
        if isinstance(each, Disk) and each.wipe
    }


def test_only_what_was_named_may_be_lost(cloud: Cloud, tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setenv("NINES_STATE", str(tmp_path / "state"))
    state = State(cloud.name)
    assert free(cloud, state) == set()
    assert free(wiping(cloud, ["s2-a"]), state) == {("s2", "/srv/disks/a")}, "its journal may be another disk's"
    assert free(wiping(cloud, ["s2:/srv/disks/a.db"]), state) == {("s2", "/srv/disks/a.db")}


@pytest.mark.parametrize("name", ["s2-c", "s2:/srv/disks/a", "/srv/disks/a.db"])
def test_one_that_the_cloud_has_not(cloud: Cloud, name: str) -> None:
    with pytest.raises(NinesError, match="no disk of lab is called so"):
        wiping(cloud, [name])


def test_one_without_a_serial_number_in_the_file_is_called_as_the_refusal_says(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setenv("NINES_STATE", str(tmp_path))
    metal = load("metal-example")
    state = State(metal.name)
    disks = catalogue()["ceph-osd"].resources(metal, metal.host("sto2"), state.vault())
    called = next(each.called for each in disks if isinstance(each, Disk))
    assert called == "sto2:/dev/disk/by-path/pci-0000:3b:00.0-sas-phy0-lun-0"
    assert free(wiping(metal, [called]), state) == {("sto2", called.partition(":")[2])}
