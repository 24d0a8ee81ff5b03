"""Read an object: the gateway and Ceph. Keystone validates the key for each gateway twice a minute."""

from __future__ import annotations

from fournines.clients.probes import ApiProbe, ProbeError, Session
from fournines.clients.probes._objects import content, path
from fournines.clients.probes._s3 import GATEWAY, ask
from fournines.model.names import PROBE_PREFIX

_KEY = f"{PROBE_PREFIX}-read"


class S3Get(ApiProbe):
    name = "s3-get"
    service = GATEWAY
    column = "s3"
    interval_s = 1
    deadline_s = 5
    fetches = _KEY

    async def once(self, session: Session, seq: int) -> str | None:
        answer = (await ask(session, "GET", path(_KEY))).want(200)
        if answer.body != content(_KEY):
            raise ProbeError("body", f"{len(answer.body)} bytes that differ from the stored object")
        return None
