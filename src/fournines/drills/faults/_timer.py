"""Heal timers. The drill may die before it heals, so each host undoes a fault itself, by a timer armed beforehand.

The functions return shell fragments to run as root. A power loss clears the timer, so it must clear the fault too, as
it does packet filters, mounts and processes.
"""

from __future__ import annotations

import contextlib
from collections.abc import Iterable

from fournines.errors import HostError
from fournines.hosts import Host, Links, run
from fournines.parallel import parallel

HEALED_AFTER_S = 300
"""Longer than any drill holds a fault."""
_PREFIX = "nines-heals-"
PRESSURE_PREFIX = "nines-burdens-"
"""Name prefix of the units whose stop heals the host."""
_UNDO_ALL = f"""
systemctl stop '{PRESSURE_PREFIX}*.service' 2> /dev/null || true
systemctl list-units --plain --no-legend '{_PREFIX}*.timer' 2> /dev/null | cut -d ' ' -f 1 | while read -r timer; do
    systemctl start --wait "${{timer%.timer}}.service" || true
    systemctl stop "$timer" 2> /dev/null || true
done
"""


def arm_timer(name: str, undo: str) -> str:
    """Shell that runs the command line `undo` after `HEALED_AFTER_S`. Only one timer per name can exist."""
    return (
        f"systemd-run --quiet --collect --unit={_unit(name)} --on-active={HEALED_AFTER_S} "
        f"--timer-property=AccuracySec=1s \\\n    {undo}"
    )


def disarm_timer(name: str) -> str:
    """Shell that cancels the timer of that name. Idempotent."""
    unit = _unit(name)
    return (
        f"systemctl stop {unit}.timer 2> /dev/null || true\nsystemctl reset-failed {unit}.service 2> /dev/null || true"
    )


def undo_all(hosts: Iterable[Host]) -> None:
    """Undo every fault that a killed drill left on these hosts. An unreachable host is left to its own timers."""

    def undo(host: Host) -> None:
        with contextlib.suppress(HostError):
            if isinstance(host, Links):
                host.restore_links()
            run(host, ["sh", "-c", _UNDO_ALL])

    parallel(undo, hosts)


def _unit(name: str) -> str:
    return f"{_PREFIX}{name}"
