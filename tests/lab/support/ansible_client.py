"""Ansible, in an environment of its own."""

import subprocess
import sys

from fournines.state import state_root

_REQUIREMENTS = ("ansible==12.0.0", "openstacksdk==4.4.0")
"""The versions of Debian 13."""


def ensure():
    """The environment's folder of programs. Needs the fixture `lab_state`."""
    folder = state_root() / "clients" / "-".join(_REQUIREMENTS).replace("==", "-")
    if not (complete := folder / "complete").exists():
        subprocess.run([sys.executable, "-m", "venv", "--clear", folder], check=True)
        # Compiling all collections would take minutes.
        subprocess.run([folder / "bin/pip", "install", "--quiet", "--no-compile", *_REQUIREMENTS], check=True)
        complete.touch()
    return folder / "bin"
