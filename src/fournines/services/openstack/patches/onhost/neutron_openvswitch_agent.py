"""Neutron's Open vSwitch agent, with four patches.

1. After a router failover, Neutron 26.0 unbinds the router's ports and binds them to the new host. An agent that reads
   a port in between treats it as invalid and drops its traffic, on the very host that has just taken over: a second
   outage of 2.4 s in 4 of 6 failovers. The patch reports such a port as failed, so the agent retries a second later.
2. The agent retries a port 60 times instead of 5. Five retries run out quickly when a host returns while Neutron's
   servers are down or busy, and its guest then has no network until the agent is restarted.
3. Each second the agent queries the switch's canary flow. If the switch dies before it replies, Neutron resends the
   same message, which os-ken 3.0 rejects without notifying the caller: the restarted switch has no flows for 300 s.
   The patch lets that query fail, so that the next one detects the restart.
4. After a restart of the switch, the agent restores a network's flows only for the ports of its next iteration. A port
   that OVSDB reports later, or that is retried, leaves its network without inbound traffic until the agent restarts,
   and routers become active twice. The patch restores each network with its first port, however late that comes.
"""

import sys
from collections.abc import Callable, Iterable
from importlib import import_module
from typing import Any

_ROUTER_OWNERS = ("network:ha_router_replicated_interface", "network:router_gateway", "network:router_ha_interface")
"""Device owners of the ports that exist on all hosts of an HA router, wherever they are bound."""

_AGENT = "neutron.plugins.ml2.drivers.openvswitch.agent"
_OPENFLOW = f"{_AGENT}.openflow.native"

TRIES = 60
"""Per port: two hours if the calls time out, one minute if they return nothing usable."""

Details = dict[str, list[Any]]


def is_rebinding(port: Any) -> bool:
    """Whether this is a router's port without a binding. `port` is None if Neutron does not know it."""
    return port is not None and not port.binding_levels and port.device_owner in _ROUTER_OWNERS


def retry_rebinding_ports(original: "Callable[..., Details]", port_type: str) -> "Callable[..., Details]":
    """Wraps the agent's call for port details, to report ports that are being rebound as failed."""

    def get_details(
        self: Any,
        context: Any,
        devices: "Iterable[str]",
        agent_id: str,
        host: "str | None" = None,
        agent_restarted: bool = False,
    ) -> Details:
        wanted = list(devices)
        cache = self.remote_resource_cache
        rebinding = [
            each for each in wanted if is_rebinding(cache.get_resource_by_id(port_type, each, agent_restarted))
        ]
        others = [each for each in wanted if each not in rebinding]
        found = original(self, context, others, agent_id, host, agent_restarted)
        return {**found, "failed_devices": [*found["failed_devices"], *rebinding]}

    return get_details


def provision_late_networks(agent: Any) -> None:
    """Patches the agent's class. It sets up its physical bridges whenever the switch has lost flows."""
    setup, bound = agent.setup_physical_bridges, agent.port_bound
    provisioned: set[tuple[str, object]] = set()

    def setup_physical_bridges(self: Any, mappings: Any) -> Any:
        provisioned.clear()
        return setup(self, mappings)

    def port_bound(self: Any, port: Any, network: str, kind: str, physical: Any, segment: Any, *rest: Any) -> Any:
        *details, needed = rest
        needed = needed or (network, segment) not in provisioned
        result = bound(self, port, network, kind, physical, segment, *details, needed)
        provisioned.add((network, segment))
        return result

    agent.setup_physical_bridges, agent.port_bound = setup_physical_bridges, port_bound


def main() -> "int | None":
    # First, because it applies eventlet's monkey patching.
    agent = import_module("neutron.cmd.eventlet.plugins.ovs_neutron_agent")
    # The agent's module reads this on import, which happens in `agent.main`.
    constants: Any = import_module("neutron_lib.plugins.ml2.ovs_constants")
    constants.MAX_DEVICE_RETRIES = TRIES
    api: Any = import_module("neutron.agent.rpc").CacheBackedPluginApi
    port = import_module("neutron.api.rpc.callbacks.resources").PORT
    name = "get_devices_details_list_and_failed_devices"
    setattr(api, name, retry_rebinding_ports(getattr(api, name), port))
    # os-ken binds its API to the first application that imports it.
    import_module(f"{_OPENFLOW}.ovs_oskenapp")
    switch: Any = import_module(f"{_OPENFLOW}.ofswitch").OpenFlowSwitchMixin
    switch._send_msg_retry = staticmethod(import_module("os_ken.app.ofctl.api").send_msg)
    provision_late_networks(import_module(f"{_AGENT}.ovs_neutron_agent").OVSNeutronAgent)
    return agent.main()


if __name__ == "__main__":
    sys.exit(main())
