"""The guest that tells whether KVM is of use, and what is said of it. Real qemu runs it in tests/lab."""

from __future__ import annotations

from pathlib import Path

import pytest

from fournines.services.openstack.nova.onhost import virtualization


def test_the_guest_is_a_boot_sector() -> None:
    sector = virtualization.boot_sector()
    assert len(sector) == 512
    assert sector.endswith(b"\x55\xaa")


@pytest.mark.parametrize(
    ("seconds", "kvm_there", "wanted"),
    [
        ({"tcg": 0.2, "kvm": 0.1}, True, "virt_type = kvm"),
        ({"tcg": 0.2, "kvm": None}, True, "virt_type = qemu"),
        # A nested KVM that takes many times as much of a core as emulation is none.
        ({"tcg": 0.12, "kvm": 2.4}, True, "virt_type = qemu"),
        ({"tcg": 0.2, "kvm": 0.1}, False, "virt_type = qemu"),
    ],
)
def test_kvm_is_chosen_when_it_runs_the_guest(
    seconds: dict[str, float | None],
    kvm_there: bool,
    wanted: str,
    tmp_path: Path,
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    def runs(accelerator: str, bound: float) -> float | None:
        return seconds[accelerator]

    found = tmp_path / "run/virtualization.conf"
    monkeypatch.setattr(virtualization, "FOUND", str(found))
    monkeypatch.setattr(virtualization, "runs", runs)
    monkeypatch.setattr(virtualization, "KVM", "/dev/null" if kvm_there else str(tmp_path / "none"))
    monkeypatch.setattr(virtualization, "ROOT", str(tmp_path))
    virtualization.main()
    assert wanted in found.read_text().splitlines()


def test_what_a_guest_costs_is_time_of_a_core_not_of_the_clock(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    """By the clock it would depend on what else the host does."""
    qemu = tmp_path / "qemu-system-x86_64"
    qemu.write_text(f"#!/bin/sh\nsleep 1\nexit {virtualization.EXIT}\n")
    qemu.chmod(0o755)
    monkeypatch.setenv("PATH", str(tmp_path), prepend=":")
    cost = virtualization.runs("tcg", 60)
    assert cost is not None
    assert cost < 0.9


def test_no_guest_at_all_is_an_error(monkeypatch: pytest.MonkeyPatch, tmp_path: Path) -> None:
    def never(accelerator: str, bound: float) -> None:
        return None

    monkeypatch.setattr(virtualization, "FOUND", str(tmp_path / "conf"))
    monkeypatch.setattr(virtualization, "runs", never)
    monkeypatch.setattr(virtualization, "ROOT", str(tmp_path))
    with pytest.raises(SystemExit, match="not even by its own emulation"):
        virtualization.main()
