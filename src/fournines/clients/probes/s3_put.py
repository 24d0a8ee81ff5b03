"""Store an object. The response means that all replicas are written; the audit reads each object back."""

from __future__ import annotations

import hashlib

from fournines.clients.probes import ApiProbe, ProbeError, Session
from fournines.clients.probes._objects import content, path
from fournines.clients.probes._s3 import GATEWAY, ask
from fournines.model.names import PROBE_PREFIX


class S3Put(ApiProbe):
    name = "s3-put"
    service = GATEWAY
    column = "s3"
    interval_s = 1
    deadline_s = 5
    stores = True

    async def once(self, session: Session, seq: int) -> str | None:
        key = f"{PROBE_PREFIX}-{seq}"
        data = content(key)
        answer = (await ask(session, "PUT", path(key), data)).want(200)
        if answer.headers.get("ETag", "").strip('"') != hashlib.md5(data, usedforsecurity=False).hexdigest():
            raise ProbeError("body", "the ETag does not match the uploaded data")
        return key
