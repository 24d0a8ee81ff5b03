"""The patched entry point cache equals stevedore's own."""

from __future__ import annotations

import subprocess
import sys
from pathlib import Path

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
"""


def test_the_cache_equals_stevedores(tmp_path: Path):
    (tmp_path / "fournines_later.py").write_text(startup_source())
    subprocess.run([sys.executable, "-c", COMPARE.format(folder=str(tmp_path))], check=True, timeout=60)
