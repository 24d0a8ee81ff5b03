from __future__ import annotations

from pathlib import Path

from fournines.hosts.lab.usage import cpu_seconds

UNITS = "host.s1/boot/payload/system.slice"


def test_hosts_their_units_and_the_other_parts_of_a_lab(tmp_path: Path) -> None:
    usage = {
        "host.s1": 9,
        f"{UNITS}/ceph-radosgw.service": 1.5,
        rf"{UNITS}/system-ceph\x2dosd.slice": 4,
        rf"{UNITS}/system-ceph\x2dosd.slice/ceph-osd@0.service": 3,
        f"{UNITS}/run-lock.mount": 0.1,
        "sparing": 2,
    }
    for name, seconds in usage.items():
        (tmp_path / name).mkdir(parents=True)
        (tmp_path / name / "cpu.stat").write_text(f"usage_usec {seconds * 1e6:.0f}\nuser_usec 1\nsystem_usec 2\n")
    (tmp_path / UNITS / "ended-this-moment.service").mkdir()
    assert cpu_seconds(tmp_path) == {"s1": 9, "s1/ceph-radosgw": 1.5, "s1/ceph-osd": 4, "sparing": 2}


def test_a_lab_that_is_down_has_no_usage(tmp_path: Path) -> None:
    assert cpu_seconds(tmp_path / "none") == {}
