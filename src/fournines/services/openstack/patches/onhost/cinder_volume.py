"""Runs cinder-volume with a single backend in one process."""

import sys
from importlib import import_module

from fournines.services.openstack.patches.onhost.single_process import use_single_process

if __name__ == "__main__":
    use_single_process()
    sys.exit(import_module("cinder.cmd.volume").main())
