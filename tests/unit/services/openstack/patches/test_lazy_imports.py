"""Deferred modules load on first use, and then work as usual."""

from __future__ import annotations

import subprocess
import sys
from pathlib import Path

from fournines.services.openstack.patches.startup import startup_source


def run(folder: Path, program: str) -> None:
    """Runs `program` after the start-up module, as on a host."""
    (folder / "startup.py").write_text(startup_source())
    start = f"import sys; sys.path.insert(0, {str(folder)!r}); import startup\n"
    subprocess.run([sys.executable, "-ISc", start + program], check=True, timeout=60)


def packages(folder: Path, files: dict[str, str]) -> None:
    for name, content in files.items():
        path = folder / name
        path.parent.mkdir(parents=True, exist_ok=True)
        path.write_text(content)


def test_a_module_is_loaded_when_one_of_its_names_is_used(tmp_path: Path):
    packages(
        tmp_path,
        {
            "keystone/__init__.py": "",
            "keystone/federation/__init__.py": "",
            "keystone/federation/idp.py": "import colorsys\ndef answer(): return 42\n",
            "keystone/api.py": "from keystone.federation import idp\ndef ask(): return idp.answer()\n",
        },
    )
    run(
        tmp_path,
        "import keystone.api\n"
        "assert 'colorsys' not in sys.modules\n"
        "assert keystone.api.ask() == 42\n"
        "assert 'colorsys' in sys.modules\n",
    )


def test_annotations_load_nothing(tmp_path: Path):
    """As in openstacksdk, where evaluating an annotation would load the module that it names."""
    packages(
        tmp_path,
        {
            "openstack/__init__.py": "import openstack.connection\n"
            "def connect() -> openstack.connection.Connection: return openstack.connection.Connection()\n",
            "openstack/connection.py": "import colorsys\nclass Connection: pass\n",
        },
    )
    run(
        tmp_path,
        "from openstack import connection\n"
        "import openstack\n"
        "assert 'colorsys' not in sys.modules\n"
        "assert type(openstack.connect()) is connection.Connection\n"
        "assert 'colorsys' in sys.modules\n",
    )
