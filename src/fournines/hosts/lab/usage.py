"""How much processor time each daemon of a lab has had, from its cgroups: no host is asked, so a host that hangs is
seen as well as any. Not by `Group.cpu_seconds`, which prefers the v1 hierarchy: units are read in the unified one."""

from __future__ import annotations

import os
import re
from collections.abc import Iterator
from pathlib import Path

from fournines.hosts.lab.cgroups import counters

_UNITS = "boot/payload/system.slice"
_IDLE = (".mount", ".socket")


def cpu_seconds(lab: Path) -> dict[str, float]:
    """Of the lab with that folder in the unified hierarchy: `HOST` and `HOST/UNIT` of each host, and each other part
    (`sparing`, `bmc`) by its name. A host's include its units'. Each begins anew with its daemon or host; what is not
    there now is left out. Source: `usage_usec` of `cpu.stat`, the kernel's "Control Group v2"."""
    return dict(_parts(lab))


def _parts(lab: Path) -> Iterator[tuple[str, float]]:
    for part in _folders(lab):
        name = part.name.removeprefix("host.")
        yield from _seconds(name, part)
        for unit in _folders(part / _UNITS):
            # All of a template, such as a host's OSDs, are one slice.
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
        had = counters(folder / "cpu.stat")
    except OSError:
        return
    yield name, had["usage_usec"] / 1e6
