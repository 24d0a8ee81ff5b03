"""The patched entry point cache equals stevedore's own, and has the same order in every process."""

from __future__ import annotations

import subprocess
import sys
from pathlib import Path

import pytest

from fournines.services.openstack.patches.startup import startup_source

COMPARE = """
import sys
from importlib import metadata
sys.path.insert(0, {folder!r})
import fournines_later
from stevedore import _cache

ours = _cache._build_cacheable_data
assert ours.__module__.endswith(".onhost.plugins"), ours
loader = _cache.__spec__.loader
exec(loader.get_code("stevedore._cache"), vars(_cache))
theirs = _cache._build_cacheable_data
assert theirs is not ours
expected = theirs()["groups"]
assert expected["console_scripts"]
plugins = metadata.entry_points()
if isinstance(plugins, dict):
    # Before Python 3.12 they are grouped in a dict; hosts have 3.13.
    metadata.entry_points = lambda: [plugin for group in plugins.values() for plugin in group]
assert ours()["groups"] == expected
print(ours())
"""


@pytest.mark.parametrize("resource_patches", [False, True])
def test_every_process_builds_stevedores_cache_in_the_same_order(tmp_path: Path, resource_patches):
    (tmp_path / "fournines_later.py").write_text(startup_source(resource_patches))
    argv = [sys.executable, "-c", COMPARE.format(folder=str(tmp_path))]
    first, second = (subprocess.check_output(argv, env={"PYTHONHASHSEED": seed}, timeout=60) for seed in "12")
    assert first == second
