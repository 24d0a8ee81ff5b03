"""The KVM test guest, and the decision based on it. tests/lab runs it under real QEMU."""

from __future__ import annotations

from pathlib import Path
from types import SimpleNamespace

import pytest

from fournines.services.openstack.nova.onhost import virtualization


def test_the_guest_is_a_boot_sector() -> None:
    sector = virtualization.boot_sector()
    assert len(sector) == 512
    assert sector.endswith(b"\x55\xaa")


@pytest.mark.parametrize(
    ("seconds", "has_device", "wanted"),
    [
        ({"tcg": 0.2, "kvm": 0.1}, True, "virt_type = kvm"),
        ({"tcg": 0.2, "kvm": None}, True, "virt_type = qemu"),
        # A nested KVM that takes many times the CPU time of emulation is rejected.
        ({"tcg": 0.12, "kvm": 2.4}, True, "virt_type = qemu"),
        ({"tcg": 0.2, "kvm": 0.1}, False, "virt_type = qemu"),
    ],
)
def test_kvm_is_chosen_when_it_runs_the_guest(
    seconds: dict[str, float | None],
    has_device: bool,
    wanted: str,
    tmp_path: Path,
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    def run_test_guest(accelerator: str, timeout: float) -> float | None:
        return seconds[accelerator]

    found = tmp_path / "run/virtualization.conf"
    monkeypatch.setattr(virtualization, "DETECTED_CONF", str(found))
    monkeypatch.setattr(virtualization, "run_test_guest", run_test_guest)
    monkeypatch.setattr(virtualization, "KVM", "/dev/null" if has_device else str(tmp_path / "none"))
    monkeypatch.setattr(virtualization, "ROOT", str(tmp_path))
    virtualization.main()
    assert wanted in found.read_text().splitlines()


def test_a_busy_boot_is_not_taken_for_a_broken_kvm(tmp_path, monkeypatch):
    elapsed = []

    def run_test_guest(accelerator, timeout):
        elapsed.append(min(70, timeout))
        return 7 if timeout >= 70 else None

    monkeypatch.setattr(virtualization, "time", SimpleNamespace(monotonic=lambda: sum(elapsed)))
    monkeypatch.setattr(virtualization, "DETECTED_CONF", str(tmp_path / "conf"))
    monkeypatch.setattr(virtualization, "run_test_guest", run_test_guest)
    monkeypatch.setattr(virtualization, "KVM", "/dev/null")
    assert virtualization.probe() == ""


def test_the_cost_is_cpu_time_not_wall_clock_time(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    """Wall-clock time would depend on the host's load."""
    qemu = tmp_path / "qemu-system-x86_64"
    qemu.write_text(f"#!/bin/sh\nsleep 1\nexit {virtualization.EXIT}\n")
    qemu.chmod(0o755)
    monkeypatch.setenv("PATH", str(tmp_path), prepend=":")
    cost = virtualization.run_test_guest("tcg", 60)
    assert cost is not None
    assert cost < 0.9


def test_failing_under_emulation_is_an_error(monkeypatch: pytest.MonkeyPatch, tmp_path: Path) -> None:
    def never(accelerator: str, timeout: float) -> None:
        return None

    monkeypatch.setattr(virtualization, "DETECTED_CONF", str(tmp_path / "conf"))
    monkeypatch.setattr(virtualization, "run_test_guest", never)
    monkeypatch.setattr(virtualization, "ROOT", str(tmp_path))
    with pytest.raises(SystemExit, match="QEMU cannot run"):
        virtualization.main()
