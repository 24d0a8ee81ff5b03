"""Lets a patch replace the loader of a module, so that the patch costs nothing until that module is imported."""

import sys
from collections.abc import Callable
from importlib import util
from importlib.machinery import ModuleSpec, SourceFileLoader
from typing import Any

LOADERS: "dict[str, Callable[[Any], Any]]" = {}
"""Module name -> a function that takes the module's usual loader and returns the one to use."""
_PATCHES: "dict[str, list[Callable[[Any], None]]]" = {}


def after_import(name: str, patch: "Callable[[Any], None]") -> None:
    """Calls `patch` with that module, once its code has run, and after the patches that were registered before."""
    _PATCHES.setdefault(name, []).append(patch)

    class Loader(SourceFileLoader):
        def exec_module(self, module: Any) -> None:
            super().exec_module(module)
            for each in _PATCHES[name]:
                each(module)

    LOADERS[name] = lambda loader: Loader(loader.name, loader.path)


class Finder:
    def find_spec(self, fullname: str, path: object, target: object = None) -> "ModuleSpec | None":
        if fullname not in LOADERS:
            return None
        load = LOADERS.pop(fullname)
        # This consults all finders again, including this one, which now declines.
        spec = util.find_spec(fullname)
        if spec and spec.loader:
            spec.loader = load(spec.loader)
        return spec


sys.meta_path.insert(0, Finder())
