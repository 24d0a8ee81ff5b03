"""Resolves kernel module dependencies and load order."""

from __future__ import annotations

import lzma
import re
from collections.abc import Iterable
from pathlib import Path

from fournines.errors import NinesError


def needed(kernel: Path, names: Iterable[str]) -> dict[str, bytes]:
    """These modules and their dependencies in load order: name -> content.

    `kernel` is a folder in Debian's /lib/modules. Built-in modules are omitted. Raises NinesError for an unknown name.
    """
    files = {_name(path.name): path for path in kernel.glob("kernel/**/*.ko.xz")}
    built_in = {_name(line) for line in (kernel / "modules.builtin").read_text().split()}
    found: dict[str, bytes] = {}

    def add(name: str) -> None:
        if name in found or name in built_in:
            return
        if name not in files:
            raise NinesError(
                f"the kernel {kernel.name} has no module {name}",
                "its name may have changed; see _MODULES",
                code="DEMO-IMAGE-BUILD-FAILED",
            )
        module = lzma.decompress(files[name].read_bytes())
        for dependency in depends(module):
            add(dependency)
        found[name] = module

    for name in names:
        add(_name(name))
    return found


def compressed(module: bytes) -> bytes:
    """The module as .ko.xz. The kernel's decoder knows only CRC32, and allocates the whole dictionary."""
    return lzma.compress(module, check=lzma.CHECK_CRC32, filters=[{"id": lzma.FILTER_LZMA2, "dict_size": 1 << 20}])


def depends(module: bytes) -> list[str]:
    """The dependencies in the module's .modinfo section."""
    match = re.search(rb"\0depends=([^\0]*)\0", module)
    return [_name(name) for name in match[1].decode().split(",") if name] if match else []


def _name(path: str) -> str:
    """The kernel's name for a module: no folder, no suffix, `_` for `-`."""
    return path.rpartition("/")[2].partition(".")[0].replace("-", "_")
