"""Fetch a guest's status through the demo's load balancer. Its floating IP is on the router's gateway host."""

from __future__ import annotations

from fournines.clients.probes import BALANCER, ApiProbe, ProbeError, Session
from fournines.clients.probes._guests import guest_status
from fournines.model.names import DEMO


class BalancerHttp(ApiProbe):
    name = "balancer-http"
    service = "octavia"
    column = "fip"
    title = "load balancers"
    interval_s = 0.5
    deadline_s = 2
    guest_path = "/"
    guest_endpoint = BALANCER

    async def once(self, session: Session, seq: int) -> str | None:
        status = guest_status(await session.request("GET", BALANCER, self.guest_path))
        if not status.hostname.startswith(f"{DEMO}-{BALANCER}"):
            raise ProbeError("body", f"a response from {status.hostname}, which is no member")
        return None
