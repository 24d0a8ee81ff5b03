"""Makes sure that another host serves DHCP for the networks of a host that is drained.

Its own agent stays enabled: disabled, it would release its ports and their addresses, which guests use as name servers.
"""

from __future__ import annotations

from collections.abc import Mapping
from typing import Any

from fournines.ops.maintain._router_waits import label, settle
from fournines.ops.maintain._routers import additions
from fournines.ops.maintain.site import Site, api_read, api_write

_PORT_S = 120.0


def agents(sdk: Any, binary: str) -> dict[str, Any]:
    return api_read(lambda: {agent.host: agent for agent in sdk.network.agents(binary=binary)})


def other_healthy(known: Mapping[str, Any], host: str) -> list[str]:
    return [name for name, each in known.items() if name != host and each.is_alive and each.is_admin_state_up]


class Dhcp:
    def __init__(self, sdk: Any, host: str) -> None:
        self._api, self._host = sdk.network, host
        self._agents = agents(sdk, "neutron-dhcp-agent")
        self._others = other_healthy(self._agents, host)

    def additions(self) -> dict[str, str] | None:
        """See `_routers.additions`."""
        served = {name: set(self._networks(name)) for name in (self._host, *self._others)}
        return additions(served, self._host, self._others)

    def serve_elsewhere(self, site: Site, stage: str) -> list[str]:
        """Returns a note for each network that only this host can serve."""
        for network, other in (self.additions() or {}).items():
            site.note(stage, f"adding the DHCP agent on {other} to network {network}", self._host)
            # The SDK ignores the status, such as 404 for a network that is gone. The ports show the result.
            api_write(lambda o=other, n=network: self._api.add_dhcp_agent_to_network(self._agents[o].id, n))

        def pending() -> list[str]:
            return [network for network, (_, disabled) in self._only_here().items() if not disabled]

        settle(site, stage, _PORT_S, pending, "networks to get a DHCP port on another host")
        return [
            f"network {name} has no DHCP while {self._host} is down: "
            + ("its other DHCP port is disabled" if disabled else "no other DHCP port came up; its subnet may be full")
            for name, disabled in self._only_here().values()
        ]

    def _networks(self, host: str) -> dict[str, Any]:
        """Those that the agent serves. It also stays bound to disabled networks, and to those without a DHCP subnet."""
        if host not in self._agents:
            return {}
        wanted = api_read(lambda: {each.network_id for each in self._api.subnets(is_dhcp_enabled=True)})
        bound = api_read(lambda: list(self._api.dhcp_agent_hosting_networks(self._agents[host].id)))
        return {each.id: each for each in bound if each.is_admin_state_up and each.id in wanted}

    def _only_here(self) -> dict[str, tuple[str, bool]]:
        """Network -> (its label, whether it has a disabled port elsewhere). A dead host's ports stay ACTIVE."""
        ports = api_read(lambda: list(self._api.ports(device_owner="network:dhcp")))
        here = {port.network_id for port in ports if port.binding_host_id == self._host and port.is_admin_state_up}
        elsewhere = [port for port in ports if port.binding_host_id in self._others]
        here -= {port.network_id for port in elsewhere if port.status == "ACTIVE" and port.is_admin_state_up}
        disabled = {port.network_id for port in elsewhere if not port.is_admin_state_up}
        networks = self._networks(self._host) if here else {}
        return {key: (label(each), key in disabled) for key, each in networks.items() if key in here}
