"""List secrets: Barbican with its database."""

from __future__ import annotations

from fournines.clients.probes import ApiProbe, Session
from fournines.clients.probes._rest import listed


class SecretRead(ApiProbe):
    name = "secret-read"
    service = "barbican"
    column = "read"
    interval_s = 1
    deadline_s = 5

    async def once(self, session: Session, seq: int) -> str | None:
        await listed(session, self.service, "/v1/secrets?limit=1", "secrets")
        return None
