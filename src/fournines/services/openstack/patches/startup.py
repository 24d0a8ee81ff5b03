"""The module that every Python program on a host with OpenStack daemons imports first, through a `.pth` file.

It installs `onhost/correctness_patches.py` everywhere. With `Profile.resource_patches` it also has lazy imports
(`onhost/lazy_imports.py`) and a faster exit (`onhost/skip_gc_at_exit.py`).
"""

from __future__ import annotations

from collections.abc import Iterable

from fournines.model.cloud import Cloud
from fournines.model.resources import Absent, File, Resource
from fournines.programs import on_host

_MODULES = "/usr/lib/python3/dist-packages"
_ALL, _CORRECTNESS = "fournines_later", "fournines_keep_queues"


def startup_source(resource_patches: bool = True) -> str:
    """The source of the module."""
    return on_host("startup_patches.py" if resource_patches else "correctness_patches.py")


def startup_module(cloud: Cloud) -> str:
    """The module's path. A running daemon gets a changed patch only by a restart."""
    return f"{_MODULES}/{_ALL if cloud.profile.resource_patches else _CORRECTNESS}.py"


def startup_hook(cloud: Cloud) -> Iterable[Resource]:
    """Installs the module and its `.pth` file."""
    patched = cloud.profile.resource_patches
    name = _ALL if patched else _CORRECTNESS
    yield File(path=startup_module(cloud), content=startup_source(patched))
    yield File(path=f"{_MODULES}/{name}.pth", content=f"import {name}\n")
    if not patched:
        # Earlier releases put these on real hosts too.
        yield Absent(path=f"{_MODULES}/{_ALL}.pth")
        yield Absent(path=f"{_MODULES}/{_ALL}.py")
