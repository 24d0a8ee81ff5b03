"""OVN gateway: the host stops offering itself, and Neutron reschedules its routers. They do not move back."""

from __future__ import annotations

from collections.abc import Collection, Sequence
from typing import Any

from fournines.errors import NinesError
from fournines.model.cloud import Cloud
from fournines.ops.facts import facts, members, routers
from fournines.ops.maintain import Duty, Views
from fournines.ops.maintain._router_waits import label, read_routers, require_routers, settle, timed_out
from fournines.ops.maintain._routers import host_at_fault, stranded, unmoved
from fournines.ops.maintain.site import Site, api_read
from fournines.services.openstack.neutron.l3 import RouterFacts
from fournines.services.ovn.common import DATABASE
from fournines.services.ovn.gateway import NAME, drain

_MOVE_S = 300.0
_SCHEDULE_S = 15.0
"""For a new router to appear on its other gateways."""


class Gateway(Duty):
    name = "gateway"
    mark = (DATABASE, "drained")
    after = ("compute",)

    def hosts(self, cloud: Cloud) -> tuple[str, ...]:
        return tuple(members(cloud, NAME))

    def possible(self, site: Site, host: str, views: Views) -> None:
        require_routers(views, host, NAME)
        others = self._others(site, host, views)
        if not others:
            raise NinesError(
                f"cannot drain {host}: no other gateway takes routers",
                "repair or add a network host; see nines status",
                code="MAINTAIN-NO-NETWORK-HOST",
            )
        names, at_fault = _judge(site, self._without_standby(site, host, others))
        if at_fault:
            raise NinesError(
                f"routers without a standby on another host: {', '.join(names)}",
                "attach another network host to their external network; see openstack network agent list --router ID",
                code="MAINTAIN-ROUTER-NO-STANDBY",
            )

    def drain(self, site: Site, host: str) -> Sequence[str]:
        others = self._others(site, host, site.look(self.hosts(site.cloud)))
        served = read_routers(site, self.name, host, NAME)["active"]
        site.run(host, drain(on=True))

        def pending() -> set[str]:
            own = read_routers(site, self.name, host, NAME)
            active, _ = routers(site.look(others), site.cloud)
            left = {*own["ready"], *own["active"], *unmoved(served, active, host)}
            return left and left & _routing(site).keys()

        names, at_fault = _judge(site, settle(site, self.name, _MOVE_S, pending, "routers to move to other gateways"))
        if at_fault:
            remedy = f"see nines logs {host} ovn-controller, and Neutron's log"
            raise timed_out(self.name, "to move to other gateways", names, remedy)
        return [f"router {name} has no gateway until {host} is back: no other host took it over" for name in names]

    def undrain(self, site: Site, host: str) -> None:
        site.wait_healthy(self.name, host)
        site.run(host, drain(on=False))

        def pending() -> set[str]:
            # Neutron fills a router's gateways up to five, so with many hosts this one may get none.
            if read_routers(site, self.name, host, NAME)["ready"]:
                return set()
            ready = _ready(site, self.hosts(site.cloud))
            alone = {each for name, own in ready.items() for each in stranded(own, ready, {*ready} - {name})}
            return alone and alone & _routing(site).keys()

        names, at_fault = _judge(site, settle(site, self.name, _MOVE_S, pending, "routers to get a standby"))
        if at_fault:
            raise timed_out(self.name, "to get a standby", names, f"see nines logs {host} {NAME}, and Neutron's log")
        for name in names:
            site.note(self.name, f"router {name} has no standby: Neutron did not schedule it to {host}", host)

    def _others(self, site: Site, host: str, views: Views) -> list[str]:
        return [it for it in self.hosts(site.cloud) if it != host and RouterFacts(facts(views, it, NAME)).offered]

    def _without_standby(self, site: Site, host: str, others: Collection[str]) -> set[str]:
        def pending() -> list[str]:
            return stranded(read_routers(site, self.name, host, NAME)["active"], _ready(site, others), others)

        return settle(site, self.name, _SCHEDULE_S, pending, "routers to get a standby")


def _ready(site: Site, hosts: Collection[str]) -> dict[str, Sequence[str]]:
    """A host whose routers are unknown is no standby."""
    views = site.look(hosts)
    return {name: RouterFacts(facts(views, name, NAME)).ready for name in hosts}


def _routing(site: Site) -> dict[str, Any]:
    """The routers that need a gateway now, by ID."""
    sdk: Any = site.client().sdk
    found = api_read(lambda: list(sdk.network.routers()))
    return {each.id: each for each in found if each.is_admin_state_up and each.external_gateway_info}


def _judge(site: Site, stuck: Collection[str]) -> tuple[list[str], bool]:
    """(the labels of those routers that need a gateway, whether they stop the operation)."""
    known = _routing(site) if stuck else {}
    names = [label(each) for key, each in known.items() if key in stuck]
    return names, host_at_fault(stuck, {key: each.project_id for key, each in known.items()})
