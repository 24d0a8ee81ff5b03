"""Create a private volume type: a row in Cinder's database that users do not see."""

from __future__ import annotations

from fournines.clients.probes import Rows, Session
from fournines.clients.probes._rest import WriteProbe, create
from fournines.model.names import PROBE_PREFIX


class VolumeWrite(WriteProbe):
    name = "volume-write"
    service = "cinder"
    rows = Rows.named("cinder.volume_types")

    async def once(self, session: Session, seq: int) -> str | None:
        wanted = {"name": f"{PROBE_PREFIX}-{seq}", "os-volume-type-access:is_public": False}
        return await create(session, self.service, "/v3/types", wanted, 200, "volume_type")
