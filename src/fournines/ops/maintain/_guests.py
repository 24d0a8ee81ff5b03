"""How a guest can leave its host, by its state. Pure."""

from __future__ import annotations

from collections.abc import Mapping
from dataclasses import dataclass
from typing import Any, Literal

_RUNNING, _PAUSED = 1, 3
"""Nova power states. In any other state the guest has no process."""
_NO_DOMAIN = 0
"""As on a reinstalled host. A cold migration would fail, and set the guest to ERROR."""
_REASONS = {
    "RESCUE": "Nova cannot migrate it until its owner unrescues it",
    "SUSPENDED": "its memory is saved on this host, and Nova cannot migrate it until its owner resumes it",
    "VERIFY_RESIZE": "Nova cannot migrate it until its resize is confirmed or reverted",
    "ERROR": "Nova cannot migrate it until it is hard-rebooted or rebuilt",
    "SHELVED": "Nova has not offloaded it yet",
}


@dataclass(frozen=True, slots=True)
class Guest:
    """One guest, as Nova's admin API lists it."""

    id: str
    name: str
    status: str
    task: str | None
    """Nova's task state."""
    power: int
    pci: bool = False
    """Its flavor asks for a PCI device."""

    @classmethod
    def parse(cls, server: Mapping[str, Any]) -> Guest:
        return cls(
            server["id"],
            server["name"] or server["id"],
            server["status"],
            server["OS-EXT-STS:task_state"],
            int(server["OS-EXT-STS:power_state"] or 0),
            "pci_passthrough:alias" in server["flavor"].get("extra_specs", ()),
        )

    @property
    def running(self) -> bool:
        return self.power in (_RUNNING, _PAUSED)

    @property
    def kind(self) -> Literal["live", "cold", "busy", "immovable"]:
        """Invariants: no guest with a task is migrated, and only a stopped guest without a process migrates cold.

        A paused guest migrates live and stays paused. A lock does not bind administrators, and stays too.
        """
        if self.task or self.status == "BUILD":
            return "busy"
        if self.status in ("ACTIVE", "PAUSED") and self.running and not self.pci:
            return "live"
        return "cold" if self.status == "SHUTOFF" and not self.running and self.power != _NO_DOMAIN else "immovable"

    @property
    def reason(self) -> str:
        """Why it is immovable."""
        if self.status in _REASONS:
            return _REASONS[self.status]
        if self.status == "SHUTOFF" and self.power == _NO_DOMAIN:
            return "its host has no domain for it, so Nova cannot migrate it until it has been started once"
        if self.pci and self.running:
            return "it has a PCI device, and can migrate only when stopped"
        return "its power state contradicts its status"

    @property
    def text(self) -> str:
        return f"{self.name} ({self.id}, {self.status}{f', {self.task}' if self.task else ''})"
