"""List stacks: Heat's API, an engine over the message bus, and the database."""

from __future__ import annotations

from fournines.clients.probes import ApiProbe, Session
from fournines.clients.probes._rest import listed


class StackRead(ApiProbe):
    name = "stack-read"
    service = "heat"
    # This is an RPC call, which is lost if its queue's broker dies, so the `create` budgets apply.
    column = "create"
    title = "listing stacks"
    interval_s = 2
    deadline_s = 10

    async def once(self, session: Session, seq: int) -> str | None:
        await listed(session, self.service, f"/v1/{session.token.project}/stacks?limit=1", "stacks")
        return None
