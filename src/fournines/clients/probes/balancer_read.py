"""List load balancers: Octavia with its database."""

from __future__ import annotations

from fournines.clients.probes._rest import ListProbe


class BalancerRead(ListProbe):
    name = "balancer-read"
    service = "octavia"
    interval_s = 2
    path = "/v2/lbaas/loadbalancers?limit=1"
