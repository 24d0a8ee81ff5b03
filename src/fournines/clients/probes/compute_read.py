"""List servers: Nova's API with the databases of its cells."""

from __future__ import annotations

from fournines.clients.probes import ProbeError, Session
from fournines.clients.probes._rest import ListProbe
from fournines.model.cells import cell_of


class ComputeRead(ListProbe):
    name = "compute-read"
    service = "nova"
    path = "/v2.1/servers?limit=1"

    async def once(self, session: Session, seq: int) -> str | None:
        if not any(map(cell_of, session.api.endpoints)):
            return await super().once(session, seq)
        # The only list that Nova answers while one of the project's cells is down: its guests are UNKNOWN.
        version = {"OpenStack-API-Version": "compute 2.69"}
        answer = await session.request("GET", self.service, "/v2.1/servers", token=True, headers=version)
        if not isinstance(answer.want(200).object().get("servers"), list):
            raise ProbeError("body", "no list at servers")
        return None
