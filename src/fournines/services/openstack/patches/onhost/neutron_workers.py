"""Runs Neutron's RPC server and periodic workers in one process, instead of three of 100 to 150 MB each."""

import sys
from importlib import import_module
from typing import Any

from fournines.services.openstack.patches.onhost.single_process import use_single_process


def serve() -> None:
    """Starts the workers that `neutron-server` starts besides its API."""
    import_module("neutron.manager").init()
    extensions: Any = import_module("neutron.api.extensions")
    attributes: Any = import_module("neutron_lib.api.attributes")
    extensions.PluginAwareExtensionManager.get_instance().extend_resources("2.0", attributes.RESOURCES)
    import_module("neutron.service").start_all_workers().wait()


if __name__ == "__main__":
    use_single_process()
    import_module("neutron.cmd.eventlet")
    sys.exit(import_module("neutron.server").boot_server(serve))
