"""Register an image: a row of Glance's database, without data."""

from __future__ import annotations

from fournines.clients.probes import Rows, Session
from fournines.clients.probes._rest import WriteProbe, create
from fournines.model.names import PROBE_PREFIX


class ImageWrite(WriteProbe):
    name = "image-write"
    service = "glance"
    rows = Rows.named("glance.images")

    async def once(self, session: Session, seq: int) -> str | None:
        wanted = {"name": f"{PROBE_PREFIX}-{seq}", "visibility": "private"}
        return await create(session, self.service, "/v2/images", wanted, 201)
