"""List load balancers: Octavia with its database."""

from __future__ import annotations

from fournines.clients.probes import ApiProbe, Session
from fournines.clients.probes._rest import listed


class BalancerRead(ApiProbe):
    name = "balancer-read"
    service = "octavia"
    column = "read"
    interval_s = 2
    deadline_s = 5

    async def once(self, session: Session, seq: int) -> str | None:
        await listed(session, self.service, "/v2/lbaas/loadbalancers?limit=1", "loadbalancers")
        return None
