"""Overwrite an S3 object, and read it back."""

from __future__ import annotations

import secrets

from fournines.clients.canaries import Canary
from fournines.clients.probes import ProbeError, Session
from fournines.clients.probes._s3 import GATEWAY, ask


class S3Cycle(Canary):
    name = "s3-cycle"
    service = GATEWAY
    flag = "s3"
    column = "s3"

    async def once(self, session: Session, seq: int) -> str | None:
        bucket, data = f"/{session.api.canary}", secrets.token_bytes(4096)
        if (written := await ask(session, "PUT", f"{bucket}/object", data)).status == 404:
            (await ask(session, "PUT", bucket)).want(200)
            written = await ask(session, "PUT", f"{bucket}/object", data)
        written.want(200)
        if (await ask(session, "GET", f"{bucket}/object")).want(200).body != data:
            raise ProbeError("body", "not the content that was just written")

    async def remove(self, session: Session) -> None:
        for path in (f"/{session.api.canary}/object", f"/{session.api.canary}"):
            (await ask(session, "DELETE", path)).want(204, 404)
