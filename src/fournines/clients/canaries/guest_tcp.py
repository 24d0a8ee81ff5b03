"""Connect to a port of the operator's canary guest."""

from __future__ import annotations

import asyncio

from fournines.clients.canaries import Canary
from fournines.clients.probes import Session


class GuestTcp(Canary):
    name = "guest-tcp"
    service = "guests"
    flag = "canary"
    column = "fip"
    interval_s = 10
    deadline_s = 5

    async def once(self, session: Session, seq: int) -> str | None:
        address, _, port = session.api.canary_guest.rpartition(":")
        (await asyncio.open_connection(address, int(port)))[1].close()
