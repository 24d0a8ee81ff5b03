"""Network: fails routers over to other hosts, then disables the L3 agent, which removes its standby routers.

First keepalived sends a VRRP priority-0 advertisement for each router (`l3_failover.py`), which costs each router less
than a second. Only when all are active elsewhere does the agent get `admin_state_up=false`. Neutron then has it remove
its routers altogether (`services_available`), so none can become active there by accident, whatever happens to the
host's switch, even after a reboot. Disabling the agent first would unplug ports that are still bound to this host.

The DHCP agent stays enabled: disabled, it would release its ports and their addresses, which guests use as name
servers. Each network that has no other DHCP agent is scheduled to a second one.
"""

from __future__ import annotations

from collections.abc import Collection, Mapping, Sequence
from typing import Any

from fournines.errors import NinesError
from fournines.model.cloud import Cloud
from fournines.model.steps import Command
from fournines.ops.facts import L3, facts, routers
from fournines.ops.maintain import REASON, Duty, Views
from fournines.ops.maintain._routers import additions, stranded, unmoved
from fournines.ops.maintain.site import Site, api_read, api_write
from fournines.programs import on_host

_L3_AGENT, _DHCP_AGENT = "neutron-l3-agent", "neutron-dhcp-agent"
AT_ONCE = 8
"""Routers that fail over at a time: each one loads the agent on its new host."""
_MOVE_S = 60.0
_SYNC_S = 300.0
"""The agent syncs every 40 s, and then processes routers one by one."""


class Network(Duty):
    name = "network"
    mark = ("neutron", "described")
    # Migrate guests before the network changes.
    after = ("compute",)

    def hosts(self, cloud: Cloud) -> tuple[str, ...]:
        return tuple(host.name for host in cloud.services[L3].hosts) if L3 in cloud.services else ()

    def possible(self, site: Site, host: str, views: Views) -> None:
        sdk = site.client().sdk
        agents = api_read(lambda: _agents(sdk, _L3_AGENT))
        own = agents.get(host)
        if own is None:
            raise NinesError(
                f"{_L3_AGENT} on {host} is not registered in Neutron", "nines apply", code="MAINTAIN-NOT-REGISTERED"
            )
        if not own.is_admin_state_up and not (own.description or "").startswith(REASON):
            remedy = f"openstack network agent set --enable {own.id}, then run it again"
            raise NinesError(f"{_L3_AGENT} on {host} is already disabled", remedy, code="MAINTAIN-ALREADY-DISABLED")
        others = _other_healthy(agents, host)
        if not others:
            raise _no_other_agent("L3", host)
        ready = {name: (facts(views, name, L3) or {}).get("ready", ()) for name in agents}
        if alone := stranded((facts(views, host, L3) or {}).get("active", ()), ready, others):
            raise NinesError(
                f"routers without a standby on another host: {', '.join(alone)}",
                "openstack router set --disable ROUTER; openstack router set --ha --enable ROUTER",
                code="MAINTAIN-ROUTER-NO-STANDBY",
            )
        if api_read(lambda: _additions(sdk, host)) is None:
            raise _no_other_agent("DHCP", host)

    def take(self, site: Site, host: str) -> Sequence[str]:
        sdk = site.client().sdk
        agent = api_read(lambda: _agents(sdk, _L3_AGENT))[host]
        api_write(lambda: sdk.network.update_agent(agent.id, description=REASON))
        self._serve_elsewhere(site, sdk, host)
        self._move(site, host)
        own = (facts(site.look([host]), host, L3) or {}).get("ready", ())

        def bound() -> str:
            # A router that was created meanwhile may have become active here.
            self._move(site, host)
            still = api_read(lambda: _bound(sdk, host, own))
            return f"Neutron to bind {len(still)} router ports to their new hosts" if still else ""

        site.wait(self.name, _MOVE_S, bound, f"nines logs {host} {L3}")
        api_write(lambda: sdk.network.update_agent(agent.id, admin_state_up=False))

        def left() -> str:
            self._move(site, host)
            ready = (facts(site.look([host]), host, L3) or {"ready": ["?"]})["ready"]
            return f"the L3 agent to remove {len(ready)} routers" if ready else ""

        site.wait(self.name, _SYNC_S, left, f"nines logs {host} {L3}")
        return ()

    def give(self, site: Site, host: str) -> None:
        site.wait_healthy(self.name, host)
        sdk = site.client().sdk
        agent = api_read(lambda: _agents(sdk, _L3_AGENT))[host]
        api_write(lambda: sdk.network.update_agent(agent.id, admin_state_up=True))

        def left() -> str:
            wanted = {each.id for each in api_read(lambda: list(sdk.network.agent_hosted_routers(agent.id)))}
            missing = wanted - set((facts(site.look([host]), host, L3) or {}).get("ready", ()))
            return f"{len(missing)} of {len(wanted)} routers to be ready" if missing else ""

        site.wait(self.name, _SYNC_S, left, f"nines logs {host} {L3}")
        api_write(lambda: sdk.network.update_agent(agent.id, description=""))

    def _serve_elsewhere(self, site: Site, sdk: Any, host: str) -> None:
        agents = api_read(lambda: _agents(sdk, _DHCP_AGENT))
        for network, other in (api_read(lambda: _additions(sdk, host)) or {}).items():
            site.note(self.name, f"adding the DHCP agent on {other} to network {network}", host)
            api_write(lambda o=other, n=network: sdk.network.add_dhcp_agent_to_network(agents[o].id, n))

        def left() -> str:
            missing = [n for n in api_read(lambda: _ports_missing(sdk, host)) if n]
            return f"DHCP ports of {len(missing)} networks on other hosts" if missing else ""

        site.wait(self.name, _SYNC_S, left, "openstack network agent list --agent-type dhcp")

    def _move(self, site: Site, host: str) -> None:
        """Fail over every router that is active on this host."""
        own = (facts(site.look([host]), host, L3) or {}).get("active", ())
        for some in _batches(list(own)):
            source = on_host("l3_failover.py")
            site.run(host, Command(awaits="", argv=("python3", "-c", source, *some), timeout=30))

            def left(some: Sequence[str] = some) -> str:
                active, _ = routers(site.look(self.hosts(site.cloud)), site.cloud)
                still = unmoved(some, active, host)
                return f"{', '.join(still)} to be active elsewhere" if still else ""

            remedy = f"see nines logs {host} {L3}, and check the links between the network hosts"
            site.wait(self.name, _MOVE_S, left, remedy)


def _no_other_agent(kind: str, host: str) -> NinesError:
    return NinesError(
        f"cannot drain {host}: no other {kind} agent is alive and enabled",
        "repair or add a network host; see nines status",
        code="MAINTAIN-NO-NETWORK-HOST",
    )


def _batches(routers: Sequence[str]) -> list[Sequence[str]]:
    return [routers[first : first + AT_ONCE] for first in range(0, len(routers), AT_ONCE)]


def _agents(sdk: Any, binary: str) -> dict[str, Any]:
    return {agent.host: agent for agent in sdk.network.agents(binary=binary)}


def _other_healthy(agents: Mapping[str, Any], host: str) -> list[str]:
    return [name for name, each in agents.items() if name != host and each.is_alive and each.is_admin_state_up]


def _additions(sdk: Any, host: str) -> dict[str, str] | None:
    agents = _agents(sdk, _DHCP_AGENT)
    served = {
        name: {network.id for network in sdk.network.dhcp_agent_hosting_networks(agent.id)}
        for name, agent in agents.items()
    }
    return additions(served, host, _other_healthy(agents, host))


def _bound(sdk: Any, host: str, routers: Collection[str]) -> list[str]:
    """Ports of these routers that are still bound to the host. Agents report a failover some seconds late."""
    return [
        port.id
        for owner in ("network:ha_router_replicated_interface", "network:router_gateway")
        for port in sdk.network.ports(device_owner=owner)
        if port.device_id in routers and port.binding_host_id == host
    ]


def _ports_missing(sdk: Any, host: str) -> list[str]:
    """Networks with a DHCP port on this host and no active one elsewhere."""
    ports = list(sdk.network.ports(device_owner="network:dhcp"))
    elsewhere = {port.network_id for port in ports if port.binding_host_id != host and port.status == "ACTIVE"}
    return sorted({port.network_id for port in ports if port.binding_host_id == host} - elsewhere)
