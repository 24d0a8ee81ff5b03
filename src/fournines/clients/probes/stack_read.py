"""List stacks: Heat's API, an engine over the message bus, and the database."""

from __future__ import annotations

from fournines.clients.probes._rest import ListProbe


class StackRead(ListProbe):
    name = "stack-read"
    service = "heat"
    # This is an RPC call, which is lost if its queue's broker dies, so the `create` budgets apply.
    column = "create"
    title = "listing stacks"
    interval_s = 2
    deadline_s = 10
    path = "/v1/{project}/stacks?limit=1"
