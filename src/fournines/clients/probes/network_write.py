"""Create an address scope: one row in Neutron's database. A network takes a dozen, has a quota and wakes all agents."""

from __future__ import annotations

from fournines.clients.probes import Rows, Session
from fournines.clients.probes._rest import WriteProbe, create
from fournines.model.names import PROBE_PREFIX


class NetworkWrite(WriteProbe):
    name = "network-write"
    service = "neutron"
    rows = Rows.named("neutron.address_scopes")

    async def once(self, session: Session, seq: int) -> str | None:
        wanted = {"name": f"{PROBE_PREFIX}-{seq}", "ip_version": 4}
        return await create(session, self.service, "/v2.0/address-scopes", wanted, 201, "address_scope")
