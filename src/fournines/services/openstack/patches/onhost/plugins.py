"""Builds stevedore's entry point cache in the same order in every process, and in one pass.

Daemons that start together after a package has changed all write the same file, in place. stevedore orders the groups
by a set, so the mixture can be valid JSON that lacks some groups, and no restart repairs it.
"""

import sys
from importlib import metadata
from typing import Any

from fournines.services.openstack.patches.onhost.import_hook import after_import


def build_cache_data() -> "dict[str, Any]":
    """The content of stevedore's cache: group -> unique (name, object, group) tuples."""
    groups: dict[str, dict[tuple[str, str, str], None]] = {}
    # A flat list since Python 3.12; hosts have 3.13.
    plugins: Any = metadata.entry_points()
    for plugin in plugins:
        groups.setdefault(plugin.group, {})[plugin.name, plugin.value, plugin.group] = None
    return {
        "groups": {group: list(found) for group, found in groups.items()},
        "sys.executable": sys.executable,
        "sys.prefix": sys.prefix,
    }


def replace_builder(module: Any) -> None:
    module._build_cacheable_data = build_cache_data


after_import("stevedore._cache", replace_builder)
