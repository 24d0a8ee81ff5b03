"""List DNS zones: Designate's API, designate-central over the message bus, and the database."""

from __future__ import annotations

from fournines.clients.probes._rest import ListProbe


class ZoneRead(ListProbe):
    name = "zone-read"
    service = "designate"
    # This is an RPC call, which is lost if its queue's broker dies, so the `create` budgets apply.
    column = "create"
    title = "listing DNS zones"
    interval_s = 4
    deadline_s = 10
    path = "/v2/zones?limit=1"
