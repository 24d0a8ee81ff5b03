"""Control: puts the node into Pacemaker standby. The VIP moves without dropping a connection (see `vip.sh`)."""

from __future__ import annotations

from collections.abc import Sequence

from fournines.errors import WaitError
from fournines.model.cloud import Cloud
from fournines.ops.facts import PACEMAKER, facts
from fournines.ops.maintain import Duty
from fournines.ops.maintain.site import Site
from fournines.services.pacemaker import managed
from fournines.services.pacemaker.service import standby


class Control(Duty):
    name = "control"
    mark = (PACEMAKER, "standby")
    # All controllers stay available while guests, routers and replicas move.
    after = ("compute", "network", "gateway", "storage")

    def hosts(self, cloud: Cloud) -> tuple[str, ...]:
        return tuple(host.name for host in cloud.services[PACEMAKER].hosts) if PACEMAKER in cloud.services else ()

    def take(self, site: Site, host: str) -> Sequence[str]:
        site.run(host, standby(on=True))
        reported = facts(site.look([host]), host, PACEMAKER) or {}
        if reported.get("vip") is not False or reported.get("public_vips"):
            raise WaitError(
                f"the VIP is still on {host}, although the node is in Pacemaker standby",
                f"nines logs {host}",
                code="MAINTAIN-VIP-NOT-MOVED",
            )
        # Pacemaker is also idle when a resource has failed to start elsewhere.
        if any(managed.moves(site.cloud, name) for name in site.cloud.services):
            for other in (name for name in self.hosts(site.cloud) if name != host):
                site.wait_healthy(self.name, other)
        return ()

    def give(self, site: Site, host: str) -> None:
        site.wait_healthy(self.name, host)
        site.run(host, standby(on=False))
