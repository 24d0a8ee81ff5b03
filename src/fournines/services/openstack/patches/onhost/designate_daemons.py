"""Runs designate-central, designate-worker and designate-mdns in one process instead of three."""

import sys
from importlib import import_module
from typing import Any

from fournines.services.openstack.patches.onhost.designate_transfers import guard_transfers


def serve() -> None:
    # This monkey-patches, and so must precede other imports.
    import_module("designate.cmd")
    modules: list[Any] = [import_module(f"designate.{name}.service") for name in ("central", "worker", "mdns")]
    guard_transfers()
    conf: Any = import_module("designate.conf").CONF
    import_module("designate.utils").read_config("designate", sys.argv)
    import_module("oslo_log.log").setup(conf, "designate")
    launcher: Any = import_module("oslo_service.service").ServiceLauncher(conf, restart_method="mutate")
    emitter: Any = import_module("designate.heartbeat_emitter").get_heartbeat_emitter
    servers = [module.Service() for module in modules]
    for server in servers:
        launcher.launch_service(server)
        emitter(server.service_name, rpc_api=servers[0]).start()
    launcher.wait()


if __name__ == "__main__":
    serve()
