"""Base class for faults that exhaust a host's resource by running a program there for a bounded time.

The resource is released whenever the program ends: by the heal, by systemd's run-time limit, or by a power loss.
"""

from __future__ import annotations

from collections.abc import Sequence
from typing import ClassVar

from fournines.drills.faults import Fault, undo_on
from fournines.drills.faults._timer import HEALED_AFTER_S, PRESSURE_PREFIX
from fournines.errors import DrillError
from fournines.hosts import Host, run
from fournines.programs import on_host

_START_TIMEOUT_S = 240
"""Start timeout. Memory fills at 1 to 3 GB/s, and a compute host has hundreds of GB."""


class PressureFault(Fault):
    program: ClassVar[str]
    """A file name in `onhost/`."""
    arguments: ClassVar[tuple[str, ...]] = ()
    properties: ClassVar[tuple[str, ...]] = ()
    """systemd unit properties. With `Type=notify`, the program reports ready once the fault is in effect."""

    def inject(self, targets: Sequence[Host]) -> None:
        properties = [f"RuntimeMaxSec={HEALED_AFTER_S}", "KillSignal=SIGKILL", f"TimeoutStartSec={_START_TIMEOUT_S}"]
        for host in targets:
            unit = ["systemd-run", "--quiet", "--collect", f"--unit={self._unit}"]
            options = [f"--property={each}" for each in (*properties, *self.properties)]
            command = [*unit, *options, "--", "python3", "-c", on_host(self.program), *self.arguments]
            run(host, command, timeout=_START_TIMEOUT_S + 10)

    def heal(self, targets: Sequence[Host]) -> None:
        undo_on(targets, ["sh", "-c", f"systemctl stop {self._unit}.service 2> /dev/null || true"])

    @property
    def _unit(self) -> str:
        return f"{PRESSURE_PREFIX}{self.name}"


def refuse_shared(targets: Sequence[Host], resource: str) -> None:
    """Raise DrillError if a target is a container, which shares the resource with other hosts."""
    for host in targets:
        if run(host, ["sh", "-c", "systemd-detect-virt --container || true"]).strip() not in ("", "none"):
            raise DrillError(
                f"{host.name} is a container and shares its {resource} with other hosts",
                "use a real host",
                code="FAULT-NEEDS-REAL-HOST",
            )
