"""Neutron's agent for Open vSwitch, which leaves a router's ports as they are while Neutron binds them to another host,
and notices at once that the switch has died.

When a router has become active elsewhere, Neutron takes the binding from its ports and makes a new one. Who asks in
between is told of a port without one, takes it for a mistake and drops what it sends and receives, on the very host
that has just taken over: floating IPs that VRRP had moved went dark again for 2.4 s, in four of six failovers (Neutron
26.0). Here such a port counts as one that nothing could be found out about: it is asked for again a second later.

Nor does it give a port up after five questions without an answer. That is soon over when a host returns while Neutron's
servers are away or busy, and then its guest was dark until somebody started the agent again.

Each second it asks the switch for a flow that is only there since the agent set all flows. Where the switch died before
it answered, Neutron sends the same message again, which os-ken 3.0 refuses without a word to who waits: for 300 s the
new switch had no flows, and the host's guests were dark. Here the question has failed, and the next one tells.
"""

import sys
from collections.abc import Callable, Iterable
from importlib import import_module
from typing import Any

_ROUTERS = ("network:ha_router_replicated_interface", "network:router_gateway", "network:router_ha_interface")
"""Owners of ports that are on every host that has the router ready, wherever they are bound."""

_OPENFLOW = "neutron.plugins.ml2.drivers.openvswitch.agent.openflow.native"

TRIES = 60
"""For each port: two hours where no answer comes, a minute where there is one that is of no use."""

Details = dict[str, list[Any]]


def is_between(port: Any) -> bool:
    """Whether that (None: Neutron knows of none) is a router's port without a binding."""
    return port is not None and not port.binding_levels and port.device_owner in _ROUTERS


def patient(usual: "Callable[..., Details]", port_type: str) -> "Callable[..., Details]":
    """Neutron's own way to ask for ports, made to wait for bindings."""

    def ask(
        self: Any,
        context: Any,
        devices: "Iterable[str]",
        agent_id: str,
        host: "str | None" = None,
        agent_restarted: bool = False,
    ) -> Details:
        wanted = list(devices)
        cache = self.remote_resource_cache
        waiting = [each for each in wanted if is_between(cache.get_resource_by_id(port_type, each, agent_restarted))]
        others = [each for each in wanted if each not in waiting]
        found = usual(self, context, others, agent_id, host, agent_restarted)
        return {**found, "failed_devices": [*found["failed_devices"], *waiting]}

    return ask


def main() -> "int | None":
    # First, for it has eventlet take over what others import.
    agent = import_module("neutron.cmd.eventlet.plugins.ovs_neutron_agent")
    # Read when the agent itself is imported, which its `main` does.
    constants: Any = import_module("neutron_lib.plugins.ml2.ovs_constants")
    constants.MAX_DEVICE_RETRIES = TRIES
    api: Any = import_module("neutron.agent.rpc").CacheBackedPluginApi
    port = import_module("neutron.api.rpc.callbacks.resources").PORT
    name = "get_devices_details_list_and_failed_devices"
    setattr(api, name, patient(getattr(api, name), port))
    # os-ken serves the application that is the first to import its API.
    import_module(f"{_OPENFLOW}.ovs_oskenapp")
    switch: Any = import_module(f"{_OPENFLOW}.ofswitch").OpenFlowSwitchMixin
    switch._send_msg_retry = staticmethod(import_module("os_ken.app.ofctl.api").send_msg)
    return agent.main()


if __name__ == "__main__":
    sys.exit(main())
