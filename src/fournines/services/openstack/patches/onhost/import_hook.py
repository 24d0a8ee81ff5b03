"""Lets a patch replace the loader of a module, so that the patch costs nothing until that module is imported."""

import sys
from collections.abc import Callable
from importlib import util
from importlib.machinery import ModuleSpec
from typing import Any

LOADERS: "dict[str, Callable[[Any], Any]]" = {}
"""Module name -> a function that takes the module's usual loader and returns the one to use."""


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
