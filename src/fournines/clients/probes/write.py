"""A database write as a client sees it: create a numbered credential, of a type that nothing else uses.

A 201 is an acknowledged write, and the audit checks for its id on every database member. The rows are deleted after the
audit; those of a killed run are deleted before the next one.
"""

from __future__ import annotations

import json

from fournines.clients.probes import ApiProbe, ProbeError, Rows, Session
from fournines.model.names import PROBE_PREFIX


class Write(ApiProbe):
    name = "write"
    service = "keystone"
    column = "write"
    interval_s = 0.5
    deadline_s = 5
    rows = Rows(table="keystone.credential", mine=f"type = '{PROBE_PREFIX}'")

    async def once(self, session: Session, seq: int) -> str | None:
        blob = json.dumps({"seq": seq})
        wanted = {"type": PROBE_PREFIX, "user_id": session.token.user, "blob": blob}
        answer = await session.request("POST", "keystone", "/v3/credentials", body={"credential": wanted}, token=True)
        created = answer.want(201).object("credential")
        if not created.get("id") or created.get("blob") != blob:
            raise ProbeError("body", "not the credential that was sent")
        return str(created["id"])
