"""Discovers services, probes, faults and audits: a module in the right folder is enough, with no list to edit."""

from __future__ import annotations

import importlib
import inspect
import pkgutil
from collections.abc import Iterator, Mapping
from types import MappingProxyType, ModuleType
from typing import ClassVar, Protocol, TypeVar


class Named(Protocol):
    """A class that can be registered."""

    name: ClassVar[str]


N = TypeVar("N", bound=Named)


def instances(package: ModuleType, base: type[N]) -> Mapping[str, N]:
    """One instance of every named, concrete subclass of `base` that a module of the package defines, sorted.

    Searches subpackages too, except `onhost` and names that begin with `_`. Raises TypeError on a duplicate name.
    """
    found: dict[str, N] = {}
    for module in _modules(package):
        for value in vars(module).values():
            if not isinstance(value, type) or not issubclass(value, base) or inspect.isabstract(value):
                continue
            if value.__module__ == module.__name__ and hasattr(value, "name"):
                if value.name in found:
                    raise TypeError(f"two modules of {package.__name__} define {value.name}")
                found[value.name] = value()
    return MappingProxyType(dict(sorted(found.items())))


def _modules(package: ModuleType) -> Iterator[ModuleType]:
    for info in pkgutil.iter_modules(package.__path__):
        if not info.name.startswith("_") and info.name != "onhost":
            module = importlib.import_module(f"{package.__name__}.{info.name}")
            yield module
            if info.ispkg:
                yield from _modules(module)
