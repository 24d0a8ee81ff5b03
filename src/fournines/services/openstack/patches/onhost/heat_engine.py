"""Runs heat-engine with `heat_urls.py`."""

import sys
from importlib import import_module

from fournines.services.openstack.patches.onhost.heat_urls import guard_remote_clouds, guard_templates

if __name__ == "__main__":
    # First, since it applies eventlet's patches.
    engine = import_module("heat.cmd.engine")
    guard_templates()
    guard_remote_clouds()
    sys.exit(engine.main())
