"""Control: puts the node into Pacemaker standby. The VIP moves without dropping a connection (see `vip.sh`)."""

from __future__ import annotations

from collections.abc import Sequence

from fournines.errors import NinesError, WaitError
from fournines.model.cloud import Cloud
from fournines.ops.facts import PACEMAKER, facts
from fournines.ops.maintain import Duty, Views
from fournines.ops.maintain.site import Site
from fournines.services.failover import drbd
from fournines.services.failover.onhost.drbd_takeover import takeover_blocker
from fournines.services.pacemaker import managed
from fournines.services.pacemaker.service import standby


class Control(Duty):
    name = "control"
    mark = (PACEMAKER, "standby")
    # All controllers stay available while guests, routers and replicas move.
    after = ("compute", "network", "gateway", "storage", "pacemaker-jobs")

    def hosts(self, cloud: Cloud) -> tuple[str, ...]:
        return tuple(host.name for host in cloud.services[PACEMAKER].hosts) if PACEMAKER in cloud.services else ()

    def possible(self, site: Site, host: str, views: Views) -> None:
        for disk, peer in drbd.peer_copies(site.cloud, host):
            if why := takeover_blocker((facts(views, peer, disk.service) or {}).get("drbd")):
                raise NinesError(
                    f"cannot drain {host}: the DRBD copy of {disk.service} on {peer} {why}",
                    f"wait until it is Connected and UpToDate: nines ssh {peer} -- cat /proc/drbd",
                    code="DRBD-PEER-NOT-READY",
                )

    def drain(self, site: Site, host: str) -> Sequence[str]:
        # Draining the other duties may have taken hours.
        if peers := {peer for _, peer in drbd.peer_copies(site.cloud, host)}:
            self.possible(site, host, site.look(peers))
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

    def undrain(self, site: Site, host: str) -> None:
        site.wait_healthy(self.name, host)
        site.run(host, standby(on=False))
