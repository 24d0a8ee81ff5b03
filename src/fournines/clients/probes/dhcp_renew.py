"""Have the demo guest get a DHCPACK for its address, triggered through its floating IP.

The guest broadcasts to all servers, like a newly started client. A real renewal goes only to the lease's server and has
half a day to succeed, so it would not reveal an outage. The deadline allows three lost datagrams plus one second for an
emulated guest (measured: 0.1 to 0.9 s on two busy cores).
"""

from __future__ import annotations

from fournines.clients.demo.guest.status import renewed
from fournines.clients.probes import GUEST, ApiProbe, ProbeError, Session
from fournines.errors import NinesError


class DhcpRenew(ApiProbe):
    name = "dhcp-renew"
    service = "neutron-dhcp"
    column = "dhcp"
    through = ("fip",)
    interval_s = 2
    deadline_s = 4
    guest_path = "/cgi-bin/renew"

    async def once(self, session: Session, seq: int) -> str | None:
        answer = (await session.request("GET", GUEST, self.guest_path)).want(200)
        try:
            lease = renewed(answer.body)
        except NinesError as error:
            raise ProbeError("body", error.message) from error
        if lease.address != session.api.guest_fixed:
            raise ProbeError("body", f"{lease.server} acknowledged {lease.address}, not {session.api.guest_fixed}")
        return None
