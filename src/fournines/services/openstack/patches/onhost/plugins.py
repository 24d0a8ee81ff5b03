"""Has OpenStack's daemons list the plugins of all packages in one pass.

stevedore's own list goes through all of them for each of their 500 groups. It is made when a user's first daemon
starts on a host, and again when a package has changed.
"""

import sys
from importlib import metadata
from importlib.machinery import SourceFileLoader
from types import ModuleType
from typing import Any

from fournines.services.openstack.patches.onhost.import_hook import LOADERS


def listed() -> "dict[str, Any]":
    """What stevedore keeps of them in a file: group -> name, object, group of each, without doubles."""
    groups: dict[str, dict[tuple[str, str, str], None]] = {}
    # One list since Python 3.12; the hosts have 3.13.
    plugins: Any = metadata.entry_points()
    for plugin in plugins:
        groups.setdefault(plugin.group, {})[plugin.name, plugin.value, plugin.group] = None
    return {
        "groups": {group: list(found) for group, found in groups.items()},
        "sys.executable": sys.executable,
        "sys.prefix": sys.prefix,
    }


class Cache(SourceFileLoader):
    def exec_module(self, module: ModuleType) -> None:
        super().exec_module(module)
        vars(module)["_build_cacheable_data"] = listed


LOADERS["stevedore._cache"] = lambda loader: Cache(loader.name, loader.path)
