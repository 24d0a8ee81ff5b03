"""The programs for huge pages and PCI devices, on a folder in the shape of sysfs."""

from __future__ import annotations

import pytest

from fournines.services.openstack.nova.onhost import allocate_huge_pages as pages
from fournines.services.openstack.nova.onhost import pci_devices

SMALL, LARGE = 2048, 1048576
GPU = {"alias": "a100", "vendor_id": "10de", "product_id": "20b5", "address": None, "type": "type-PCI"}


def put(path, text=""):
    path.parent.mkdir(parents=True, exist_ok=True)
    path.write_text(text)


class Kernel:
    """Grants at most `room` pages, of which guests hold `used`."""

    def __init__(self):
        self.room, self.used, self.ran = 100, 0, []

    def count(self, size, name="nr"):
        allocated = min(self.room, int((pages._pool(size) / "nr_hugepages").read_text()))
        return allocated - (self.used if name == "free" else 0)

    def restarts(self):
        return sum(argv[-1] == "nova-compute.service" for argv in self.ran)


@pytest.fixture
def kernel(tmp_path, monkeypatch):
    kernel = Kernel()
    monkeypatch.setattr(pages, "ROOT", tmp_path)
    monkeypatch.setattr(pages, "_count", kernel.count)
    monkeypatch.setattr(pages, "_run", lambda *argv: kernel.ran.append(argv))
    for size in (SMALL, LARGE):
        put(pages._pool(size) / "nr_hugepages", "0")
    put(tmp_path / "proc/mounts", "hugetlbfs /dev/hugepages hugetlbfs rw,nosuid,relatime,pagesize=2M 0 0\n")
    put(tmp_path / "proc/meminfo", f"MemTotal: {64 << 20} kB\n")
    pages._record().parent.mkdir(parents=True)
    return kernel


def test_pages_are_allocated_changed_and_released(kernel):
    assert pages.check(SMALL, 50)
    assert (pages.apply(SMALL, 50), pages.check(SMALL, 50), len(kernel.ran)) == ("", "", 2)
    assert (pages.apply(LARGE, 4), kernel.count(SMALL), kernel.count(LARGE)) == ("", 0, 4)
    assert [argv[4] for argv in kernel.ran if argv[0] == "mount"] == [f"pagesize={LARGE}K"]
    assert (pages.apply(), kernel.count(LARGE), pages._record().exists(), kernel.restarts()) == ("", 0, False, 3)


def test_a_shortage_asks_for_a_reboot_and_restarts_nova_once(kernel):
    kernel.room = 30
    for _ in range(2):
        assert {"30", "50", "reboot"} <= set(pages.apply(SMALL, 50).split())
    kernel.room = 100
    assert (pages.main("boot", str(SMALL), "50"), pages.main("check", str(SMALL), "50"), kernel.restarts()) == (0, 0, 1)


def test_pages_in_use_stay(kernel):
    pages.apply(SMALL, 50)
    kernel.used = 20
    assert all((pages.apply(), pages.apply(SMALL, 19), pages.apply(LARGE, 30)))
    assert (kernel.count(SMALL), pages.apply(SMALL, 20)) == (50, "")


@pytest.mark.parametrize(("size", "count", "blocked"), [(LARGE, 60, False), (LARGE, 61, True), (4096, 1, True)])
def test_pages_that_the_host_cannot_have_block(kernel, size, count, blocked):
    assert (pages.main("obstacle", str(size), str(count), "4096", "cmp1") == 0) == blocked


def device(root, address, product="20b5", driver="vfio-pci", group="7", has=None):
    path = root / "sys/bus/pci/devices" / address
    put(path / "vendor", "0x10de\n")
    put(path / "device", f"0x{product}\n")
    put(root / "sys/bus/pci/drivers" / driver / "bind")
    (path / "driver").symlink_to(root / "sys/bus/pci/drivers" / driver)
    if group:
        members = root / "sys/kernel/iommu_groups" / group / "devices"
        members.mkdir(parents=True, exist_ok=True)
        (members / address).symlink_to(path)
        (path / "iommu_group").symlink_to(members.parent)
    if has:
        put(path / has)


@pytest.mark.parametrize(
    ("devices", "wanted", "word"),
    [
        ([{}, {"product": "1234", "driver": "pcieport"}], {}, None),
        ([{}, {"driver": "nouveau", "group": "8"}], {"address": "0000:3b:00.0"}, None),
        ([{"has": "sriov_totalvfs"}, {"has": "physfn", "driver": "iavf", "group": "8"}], {"type": "type-VF"}, None),
        ([{}], {"product_id": "ffff"}, "lspci"),
        ([{"group": None}, {"group": None}], {}, "intel_iommu=on"),
        ([{"has": "sriov_totalvfs"}], {}, "type: type-PF"),
        ([{}, {"driver": "nouveau", "group": "8"}], {}, "set-override 0000:3b:00.1"),
        ([{}, {"product": "1aef", "driver": "snd_hda_intel"}], {}, "set-override 0000:3b:00.1"),
        ([{"driver": "pci-stub"}], {}, "linux-image"),
    ],
)
def test_what_prevents_passthrough_has_a_remedy(tmp_path, devices, wanted, word):
    for function, each in enumerate(devices):
        device(tmp_path, f"0000:3b:00.{function}", **each)
    assert [word in problem for problem in pci_devices.problems([GPU | wanted], tmp_path)] == ([True] if word else [])
