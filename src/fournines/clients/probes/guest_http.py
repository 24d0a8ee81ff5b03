"""Fetch the demo guest's status over HTTP through its floating IP, and check the guest's identity."""

from __future__ import annotations

from fournines.clients.probes import GUEST, ApiProbe, ProbeError, Session
from fournines.clients.probes._guests import guest_status


class GuestHttp(ApiProbe):
    name = "guest-http"
    service = "neutron-l3"
    column = "fip"
    interval_s = 0.5
    deadline_s = 2
    guest_path = "/"

    async def once(self, session: Session, seq: int) -> str | None:
        status = guest_status(await session.request("GET", GUEST, self.guest_path))
        if status.uuid != session.api.guest:
            raise ProbeError("body", f"a response from {status.uuid or 'a guest without metadata'}")
        return None
