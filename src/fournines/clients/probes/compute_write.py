"""Create a private flavor: a row in Nova's API database that users do not see. Keypairs would hit a quota."""

from __future__ import annotations

from fournines.clients.probes import Rows, Session
from fournines.clients.probes._rest import WriteProbe, create
from fournines.model.names import PROBE_PREFIX


class ComputeWrite(WriteProbe):
    name = "compute-write"
    service = "nova"
    rows = Rows.named("nova_api.flavors", key="flavorid")

    async def once(self, session: Session, seq: int) -> str | None:
        wanted = {"name": f"{PROBE_PREFIX}-{seq}", "ram": 1, "vcpus": 1, "disk": 0, "os-flavor-access:is_public": False}
        return await create(session, self.service, "/v2.1/flavors", wanted, 200, "flavor")
