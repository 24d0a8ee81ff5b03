"""List alarms: Aodh's API and its database."""

from __future__ import annotations

from fournines.clients.probes import ApiProbe, ProbeError, Session


class AlarmRead(ApiProbe):
    name = "alarm-read"
    service = "aodh"
    column = "read"
    interval_s = 2
    deadline_s = 5

    async def once(self, session: Session, seq: int) -> str | None:
        answer = (await session.request("GET", self.service, "/v2/alarms?limit=1", token=True)).want(200)
        if not answer.body.startswith(b"["):
            raise ProbeError("body", "no list of alarms")
        return None
