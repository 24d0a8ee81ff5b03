"""OVN gateway: the host stops offering itself, and Neutron reschedules its routers. They do not move back."""

from __future__ import annotations

from collections.abc import Sequence

from fournines.errors import NinesError
from fournines.model.cloud import Cloud
from fournines.ops.facts import facts, members, routers
from fournines.ops.maintain import Duty, Views
from fournines.ops.maintain._routers import stranded, unmoved
from fournines.ops.maintain.site import Site
from fournines.services.ovn.common import DATABASE
from fournines.services.ovn.gateway import NAME, drain

_MOVE_S = 300.0


class Gateway(Duty):
    name = "gateway"
    mark = (DATABASE, "drained")
    after = ("compute",)

    def hosts(self, cloud: Cloud) -> tuple[str, ...]:
        return tuple(members(cloud, NAME))

    def possible(self, site: Site, host: str, views: Views) -> None:
        reported = {name: facts(views, name, NAME) or {} for name in self.hosts(site.cloud)}
        others = [name for name, each in reported.items() if name != host and each.get("offered")]
        if not others:
            raise NinesError(
                f"cannot drain {host}: no other gateway takes routers",
                "repair or add a network host; see nines status",
                code="MAINTAIN-NO-NETWORK-HOST",
            )
        ready = {name: each.get("ready", ()) for name, each in reported.items()}
        if alone := stranded(reported[host].get("active", ()), ready, others):
            raise NinesError(
                f"routers without a standby on another host: {', '.join(alone)}",
                "attach another network host to their external network; see openstack network agent list --router ID",
                code="MAINTAIN-ROUTER-NO-STANDBY",
            )

    def take(self, site: Site, host: str) -> Sequence[str]:
        site.run(host, drain(on=True))

        def left() -> str:
            views = site.look(self.hosts(site.cloud))
            if (own := facts(views, host, NAME)) is None:
                return f"the router list of {host}"
            active, _ = routers(views, site.cloud)
            still = {*own["ready"], *own["active"], *unmoved(active, active, host)}
            return f"{len(still)} routers to move to other gateways" if still else ""

        site.wait(self.name, _MOVE_S, left, f"see nines logs {host} ovn-controller, and Neutron's log")
        return ()

    def give(self, site: Site, host: str) -> None:
        site.wait_healthy(self.name, host)
        site.run(host, drain(on=False))

        def left() -> str:
            views = site.look(self.hosts(site.cloud))
            ready = {name: (facts(views, name, NAME) or {}).get("ready", ()) for name in self.hosts(site.cloud)}
            # Neutron fills a router's gateways up to five, so with many hosts this one may get none.
            alone = [each for name, own in ready.items() for each in stranded(own, ready, {*ready} - {name})]
            return f"{len(alone)} routers to get a standby" if alone and not ready[host] else ""

        site.wait(self.name, _MOVE_S, left, f"see nines logs {host} {NAME}, and Neutron's log")
