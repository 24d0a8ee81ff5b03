"""Ask each name server for a record. As for a resolver, one answer is enough."""

from __future__ import annotations

import asyncio
import socket

from fournines.clients.probes import ApiProbe, ProbeError, Session
from fournines.services.bind.onhost import dns_query
from fournines.services.bind.service import CANARY, CANARY_ADDRESS


class DnsAnswer(ApiProbe):
    name = "dns-answer"
    service = "bind"
    column = "dns"
    interval_s = 0.5
    deadline_s = 2

    async def once(self, session: Session, seq: int) -> str | None:
        queries = [asyncio.create_task(_error(server)) for server in session.api.name_servers]
        errors: list[str] = []
        try:
            for query in asyncio.as_completed(queries):
                if not (error := await query):
                    return None
                errors.append(error)
        finally:
            for query in queries:
                query.cancel()
            await asyncio.gather(*queries, return_exceptions=True)
        raise ProbeError("no answer", "; ".join(sorted(errors)))


async def _error(server: str) -> str:
    """Why a resolver would try another server; empty if it need not. Raises ProbeError if it would cache wrong data."""
    asked = dns_query.question(CANARY, dns_query.A)
    try:
        with socket.socket(socket.AF_INET, socket.SOCK_DGRAM) as udp:
            udp.setblocking(False)
            udp.connect((server, dns_query.PORT))
            udp.send(asked)
            response = dns_query.parse(asked, await asyncio.get_running_loop().sock_recv(udp, 4096))
    except OSError as error:
        return f"{server}: {error}"
    if response.status not in ("NOERROR", "NXDOMAIN"):
        return f"{server}: {response.status}"
    if response.values != (CANARY_ADDRESS,):
        raise ProbeError("body", " ".join((f"{server}:", response.status, *response.values)))
    return ""
