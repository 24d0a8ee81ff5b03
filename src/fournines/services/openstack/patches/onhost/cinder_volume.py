"""Cinder's volume manager of one backend, in one process."""

import sys
from importlib import import_module

from fournines.services.openstack.patches.onhost.single_process import lone

if __name__ == "__main__":
    lone()
    sys.exit(import_module("cinder.cmd.volume").main())
