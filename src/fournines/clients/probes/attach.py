"""Create a volume, attach it to the demo guest and wait until the guest can read it; then detach and delete it.

Like a user, the probe sends one create request and one attach request, without retries. Success is reported by the
guest itself, through its floating IP, and not taken from the APIs.

Cinder, Nova and libvirt may need 40 s for this on busy hosts. That cost makes the probe optional.
"""

from __future__ import annotations

from collections.abc import Mapping
from typing import Any

from fournines.clients.probes import GUEST, ApiProbe, Session
from fournines.clients.probes._cleanup import until, volume
from fournines.clients.probes._guests import readable
from fournines.clients.probes._rest import shown

_SERIAL = 20
"""The characters of a volume id that a virtio disk shows as its serial."""


class Attach(ApiProbe):
    name = "attach"
    service = "nova"
    column = "attach"
    through = ("volume-io", "fip")
    interval_s = 35
    deadline_s = 40
    guest_path = "/cgi-bin/disks"
    creates_resources = True
    on_request = True

    async def once(self, session: Session, seq: int) -> str | None:
        volume_id = await volume(session, seq)

        async def now() -> Mapping[str, Any]:
            return await shown(session, "cinder", f"/v3/volumes/{volume_id}", "volume")

        async def available() -> bool:
            return (await now())["status"] == "available"

        await until(available, "volume", "volume", now)
        wanted = {"volumeAttachment": {"volumeId": volume_id}}
        path = f"/v2.1/servers/{session.api.guest}/os-volume_attachments"
        (await session.request("POST", "nova", path, body=wanted, token=True)).want(200)

        async def visible() -> bool:
            return volume_id[:_SERIAL] in readable(await session.request("GET", GUEST, self.guest_path))

        await until(visible, "disk in the guest", "volume", now)
        return None
