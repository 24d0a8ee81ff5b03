"""Read the service catalogue with a token obtained before the run.

A 401 fails that request, as it would for a client. The session then obtains a new token outside the timed requests, so
that one rejection does not become an outage for the rest of the run.
"""

from __future__ import annotations

from fournines.clients.probes import ApiProbe, ProbeError, Session


class Read(ApiProbe):
    name = "read"
    service = "keystone"
    column = "read"
    interval_s = 0.5
    deadline_s = 2

    async def once(self, session: Session, seq: int) -> str | None:
        answer = (await session.request("GET", "keystone", "/v3/auth/catalog", token=True)).want(200)
        catalog = answer.object().get("catalog")
        if not isinstance(catalog, list) or '"identity"' not in answer.body.decode("utf-8", "replace"):
            raise ProbeError("body", "a catalogue without an identity service")
        return None
