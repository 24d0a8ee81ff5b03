"""Cuts a lab host's links at the fabric: the host loses carrier, and none of its packets get out.

The timer that restores the links is armed first. It is a process of the lab, so it outlives the caller, and it has a
cgroup of its own, through which `restore` and `down` cancel it.
"""

from __future__ import annotations

import subprocess
from collections.abc import Sequence
from pathlib import Path

from fournines.errors import NinesError
from fournines.hosts.lab import network
from fournines.hosts.lab.cgroups import Group
from fournines.hosts.lab.names import Names
from fournines.hosts.lab.wiring import Nic

# Takes the host's power lock: a host that is being powered off must stay silent.
_TIMER = 'sleep "$1"; exec flock "$2" sh -c \'ip -netns "$1" -force -batch "$2"; rm -f "$2"\' nines "$3" "$4"'


def cut(names: Names, host: str, interfaces: Sequence[Nic], lock: Path, note: Path, healed_after: float) -> None:
    """Cut the links for at most `healed_after` seconds. The caller holds the lock. Raises NinesError.

    The file `note` exists while the links are cut, and holds the ip(8) commands that restore them.
    """
    group = Group(names.links_group(host))
    group.remove()
    temporary = note.with_name(f".{note.name}")
    temporary.write_text("".join(f"link set {one.port} up\n" for one in interfaces))
    temporary.rename(note)
    timer = ["sh", "-c", _TIMER, "nines", f"{healed_after:g}", str(lock), names.fabric, str(note)]
    try:
        group.start(timer)
    except (OSError, subprocess.SubprocessError) as error:
        message = f"cannot start the timer that restores the links of {host}: {error}"
        raise NinesError(message, code="LAB-NETWORK-FAILED") from error
    network.cut(names, interfaces)


def restore(names: Names, host: str, interfaces: Sequence[Nic], note: Path) -> None:
    """Idempotent. The caller holds the lock."""
    network.join(names, interfaces)
    Group(names.links_group(host)).remove()
    note.unlink(missing_ok=True)
