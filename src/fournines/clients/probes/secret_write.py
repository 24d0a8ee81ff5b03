"""Create an empty container of secrets: a row of Barbican's database that nothing refers to."""

from __future__ import annotations

from fournines.clients.probes import ProbeError, Rows, Session
from fournines.clients.probes._rest import WriteProbe
from fournines.model.names import PROBE_PREFIX


class SecretWrite(WriteProbe):
    name = "secret-write"
    service = "barbican"
    rows = Rows.named("barbican.containers")

    async def once(self, session: Session, seq: int) -> str | None:
        body = {"name": f"{PROBE_PREFIX}-{seq}", "type": "generic"}
        answer = await session.request("POST", self.service, "/v1/containers", body=body, token=True)
        _, found, created = str(answer.want(201).object().get("container_ref")).rpartition("/v1/containers/")
        if not found or not created:
            raise ProbeError("body", "no container_ref")
        return created
