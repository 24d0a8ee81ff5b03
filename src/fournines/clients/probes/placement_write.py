"""Create a resource provider without inventory: a row in Placement's database."""

from __future__ import annotations

import uuid

from fournines.clients.probes import ProbeError, Rows, Session
from fournines.clients.probes._rest import WriteProbe
from fournines.model.names import PROBE_PREFIX


class PlacementWrite(WriteProbe):
    name = "placement-write"
    service = "placement"
    rows = Rows.named("placement.resource_providers", key="uuid", unlink="root_provider_id = NULL")

    async def once(self, session: Session, seq: int) -> str | None:
        wanted = str(uuid.uuid4())
        body = {"name": f"{PROBE_PREFIX}-{seq}", "uuid": wanted}
        answer = await session.request("POST", self.service, "/resource_providers", body=body, token=True)
        # In the default microversion, 1.0, the response has a Location header and no body.
        answer.want(201)
        if not answer.headers.get("Location", "").endswith(f"/resource_providers/{wanted}"):
            raise ProbeError("body", "not the resource provider that was sent")
        return wanted
