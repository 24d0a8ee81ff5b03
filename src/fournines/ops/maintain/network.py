"""Network: fails routers over to other hosts, then disables the L3 agent, which removes its standby routers.

First keepalived sends a VRRP priority-0 advertisement for each router (`l3_failover.py`), which costs each router less
than a second. Only when all are active elsewhere does the agent get `admin_state_up=false`. Neutron then has it remove
its routers altogether (`services_available`), so none can become active there by accident, whatever happens to the
host's switch, even after a reboot. Disabling the agent first would unplug ports that are still bound to this host.

Only enabled routers count: a disabled one stays bound to its agents, but none runs it. Customers change routers during
a drain, so every poll reads them again. If a router cannot move, the agent stays enabled and serves it for as long as
the host is up.
"""

from __future__ import annotations

from collections.abc import Collection, Sequence
from typing import Any

from fournines.errors import NinesError
from fournines.model.cloud import Cloud
from fournines.model.steps import Command
from fournines.ops.facts import L3, facts, routers
from fournines.ops.maintain import REASON, Duty, Views
from fournines.ops.maintain._dhcp import Dhcp, agents, other_healthy
from fournines.ops.maintain._router_waits import label, read_routers, require_routers, settle, timed_out
from fournines.ops.maintain._routers import additions, host_at_fault, stranded, unmoved
from fournines.ops.maintain.site import Site, api_read, api_write
from fournines.services.openstack.neutron.l3 import RouterFacts
from fournines.services.openstack.neutron.onhost.l3_handover import AT_ONCE

_L3_AGENT = "neutron-l3-agent"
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
        known = agents(sdk, _L3_AGENT)
        own = known.get(host)
        if own is None:
            raise NinesError(
                f"{_L3_AGENT} on {host} is not registered in Neutron", "nines apply", code="MAINTAIN-NOT-REGISTERED"
            )
        if not own.is_admin_state_up and not (own.description or "").startswith(REASON):
            remedy = f"openstack network agent set --enable {own.id}, then run it again"
            raise NinesError(f"{_L3_AGENT} on {host} is already disabled", remedy, code="MAINTAIN-ALREADY-DISABLED")
        require_routers(views, host, L3)
        if not any(facts(views, name, L3) for name in other_healthy(known, host)):
            raise _no_other_agent("L3", host)
        # Only an administrator can create these.
        if alone := [label(each) for each in _enabled(sdk, own).values() if not each.is_ha]:
            raise NinesError(
                f"routers without a standby on another host: {', '.join(alone)}",
                "openstack router set --disable ROUTER; openstack router set --ha --enable ROUTER",
                code="MAINTAIN-ROUTER-NO-STANDBY",
            )
        if Dhcp(sdk, host).additions() is None:
            raise _no_other_agent("DHCP", host)

    def drain(self, site: Site, host: str) -> Sequence[str]:
        sdk = site.client().sdk
        agent = _L3Agent(site, sdk, host)
        agent.update(description=REASON)
        return [*Dhcp(sdk, host).serve_elsewhere(site, self.name), *agent.drain()]

    def undrain(self, site: Site, host: str) -> None:
        site.wait_healthy(self.name, host)
        agent = _L3Agent(site, site.client().sdk, host)
        for router in agent.undrain():
            site.note(self.name, f"router {router} has no standby on {host}: the L3 agent could not start it", host)
        agent.update(description="")


class _L3Agent:
    """The L3 agent of one host, during one drain or its end."""

    def __init__(self, site: Site, sdk: Any, host: str) -> None:
        self._site, self._sdk, self._host = site, sdk, host
        self._agents = agents(sdk, _L3_AGENT)
        self._others = [name for name in other_healthy(self._agents, host) if name in Network().hosts(site.cloud)]

    def update(self, **attributes: object) -> None:
        api_write(lambda: self._sdk.network.update_agent(self._agents[self._host].id, **attributes))

    def drain(self) -> list[str]:
        """Returns a note for each router that stays."""
        site, host = self._site, self._host
        self._add_standbys()
        alone = settle(site, Network.name, _SYNC_S, self._without_standby, "routers to get a standby")
        reasons = dict.fromkeys(self._tolerate(alone, "to get a standby"), "no other host could start it")
        stuck = self._fail_over(alone)
        reasons |= dict.fromkeys(self._tolerate(stuck, "to be active elsewhere"), "its standby did not take over")
        moved = self._routers().keys() - alone - stuck - set(self._facts("active"))
        bound = settle(site, Network.name, _MOVE_S, lambda: self._bound() & moved, "routers' ports to be rebound")
        reasons |= dict.fromkeys(self._tolerate(bound, "to be rebound"), "Neutron still binds its ports there")
        if reasons:
            return [f"router {name} is down while {host} is: {reason}" for name, reason in reasons.items()]
        # A router that was created meanwhile may have become active here.
        self._fail_over()
        self.update(admin_state_up=False)
        left = settle(site, Network.name, _SYNC_S, self._running, "routers to be removed")
        return [
            f"router {name} stays: the L3 agent did not remove it" for name in self._tolerate(left, "to be removed")
        ]

    def undrain(self) -> list[str]:
        """Returns the routers that did not start."""
        self.update(admin_state_up=True)

        def pending() -> list[str]:
            own = read_routers(self._site, Network.name, self._host, L3)
            return [key for key, each in self._routers().items() if key not in own["vrrp" if each.is_ha else "ready"]]

        return self._tolerate(settle(self._site, Network.name, _SYNC_S, pending, "routers to be ready"), "to be ready")

    def _routers(self) -> dict[str, Any]:
        return _enabled(self._sdk, self._agents[self._host])

    def _facts(self, key: str) -> list[str]:
        return read_routers(self._site, Network.name, self._host, L3)[key]

    def _running(self) -> set[str]:
        return self._routers().keys() & self._facts("ready")

    def _tolerate(self, stuck: Collection[str], awaits: str) -> list[str]:
        """The labels of the routers that a wait has left. Raises WaitError if a host is at fault."""
        enabled = self._routers() if stuck else {}
        names = [label(each) for key, each in enabled.items() if key in stuck]
        if host_at_fault(stuck, {key: each.project_id for key, each in enabled.items()}):
            remedy = f"see nines logs HOST {L3} on each network host, and check the links between them"
            raise timed_out(Network.name, awaits, names, remedy)
        return names

    def _add_standbys(self) -> None:
        """For routers whose other agents are all dead or disabled."""
        served = {name: set(_enabled(self._sdk, self._agents[name])) for name in (self._host, *self._others)}
        for router, other in (additions(served, self._host, self._others) or {}).items():
            self._site.note(Network.name, f"adding the L3 agent on {other} to router {router}", self._host)
            api_write(lambda o=other, r=router: self._sdk.network.add_router_to_agent(self._agents[o].id, r))

    def _stranded(self, own: Collection[str]) -> list[str]:
        """A host whose routers are unknown is no standby."""
        views: Views = self._site.look(self._others) if own else {}
        ready = {name: RouterFacts(facts(views, name, L3)).vrrp for name in self._others}
        alone = stranded(own, ready, self._others)
        return alone and sorted(self._routers().keys() & alone)

    def _without_standby(self) -> list[str]:
        return self._stranded(self._facts("active"))

    def _fail_over(self, skip: Collection[str] = ()) -> set[str]:
        """Fails the active routers over, never one without a standby. Returns those that did not move."""
        own, stuck = sorted((self._routers().keys() - skip) & set(self._facts("active"))), set[str]()
        for first in range(0, len(own), AT_ONCE):
            batch = own[first : first + AT_ONCE]
            stuck |= settle(self._site, Network.name, _MOVE_S, lambda b=batch: self._stranded(b), "standby routers")
            if not (batch := [router for router in batch if router not in stuck]):
                continue
            self._site.run(self._host, Command.python("l3_failover.py", *batch, timeout=30, flags="-c"))
            left = settle(self._site, Network.name, _MOVE_S, lambda b=batch: self._unmoved(b), "routers to fail over")
            if len(left) == AT_ONCE:
                # Each further attempt would be an outage.
                return stuck.union(own[first:])
            stuck |= left
        return stuck

    def _unmoved(self, batch: Collection[str]) -> Collection[str]:
        active, unknown = routers(self._site.look([self._host, *self._others]), self._site.cloud)
        left = batch if self._host in unknown else unmoved(batch, active, self._host)
        return left and self._routers().keys() & left

    def _bound(self) -> set[str]:
        """Routers with a port in use that is bound to this host. Agents report a failover some seconds late."""
        owners = ["network:ha_router_replicated_interface", "network:router_gateway"]
        ports = api_read(lambda: list(self._sdk.network.ports(device_owner=owners)))
        bound = {port.device_id for port in ports if port.binding_host_id == self._host and port.is_admin_state_up}
        return bound and bound & self._routers().keys()


def _no_other_agent(kind: str, host: str) -> NinesError:
    return NinesError(
        f"cannot drain {host}: no other {kind} agent is alive and enabled",
        "repair or add a network host; see nines status",
        code="MAINTAIN-NO-NETWORK-HOST",
    )


def _enabled(sdk: Any, agent: Any) -> dict[str, Any]:
    """The routers that the agent should run, by ID."""
    bound = api_read(lambda: list(sdk.network.agent_hosted_routers(agent.id)))
    return {each.id: each for each in bound if each.is_admin_state_up}
