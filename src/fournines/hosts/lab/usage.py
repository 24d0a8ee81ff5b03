"""CPU time of each daemon of a lab, read from its cgroups, which also works for a hung host.

`Group.cpu_seconds` is not used because it prefers the v1 hierarchy, and units are read from the unified one.
"""

from __future__ import annotations

import os
import re
from collections.abc import Iterator
from pathlib import Path

from fournines.hosts.lab.cgroups import counters

_UNITS = "boot/payload/system.slice"
_IDLE = (".mount", ".socket")


def cpu_seconds(lab: Path) -> dict[str, float]:
    """CPU seconds by `HOST`, `HOST/UNIT` and other part (`sparing`, `bmc`) of the lab with that unified cgroup folder.

    A host's time includes its units'. A counter resets when its daemon or host restarts, and cgroups that do not exist
    now are omitted. The source is `usage_usec` in `cpu.stat`.
    """
    return dict(_parts(lab))


def _parts(lab: Path) -> Iterator[tuple[str, float]]:
    for part in _folders(lab):
        name = part.name.removeprefix("host.")
        yield from _seconds(name, part)
        for unit in _folders(part / _UNITS):
            # All instances of a template unit, such as a host's OSDs, share one slice.
            plain = re.sub(r"^system-|\.(service|slice|scope)$", "", unit.name).replace(r"\x2d", "-")
            yield from _seconds(f"{name}/{plain}", unit)


def _folders(folder: Path) -> list[Path]:
    try:
        with os.scandir(folder) as entries:
            return [folder / each.name for each in entries if each.is_dir() and not each.name.endswith(_IDLE)]
    except OSError:
        return []


def _seconds(name: str, folder: Path) -> Iterator[tuple[str, float]]:
    try:
        stat = counters(folder / "cpu.stat")
    except OSError:
        return
    yield name, stat["usage_usec"] / 1e6
