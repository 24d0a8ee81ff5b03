"""Runs designate-worker with `designate_transfers.py`."""

import sys
from importlib import import_module

from fournines.services.openstack.patches.onhost.designate_transfers import guard_transfers

if __name__ == "__main__":
    # First, since it applies eventlet's patches.
    worker = import_module("designate.cmd.worker")
    guard_transfers()
    sys.exit(worker.main())
