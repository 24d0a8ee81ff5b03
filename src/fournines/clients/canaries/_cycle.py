"""Create a resource, read it back, and delete it."""

from __future__ import annotations

from collections.abc import Mapping
from typing import ClassVar

from fournines.clients.canaries import Canary
from fournines.clients.probes import Session
from fournines.clients.probes._rest import create, listed


class Cycle(Canary):
    path: ClassVar[str]
    plural: ClassVar[str]
    wrapper: ClassVar[str] = ""
    created: ClassVar[int] = 201
    fields: ClassVar[Mapping[str, object]] = {}

    async def once(self, session: Session, seq: int) -> str | None:
        # Otherwise failed requests would use up the quota.
        await self.remove(session)
        wanted = {"name": session.api.canary, **self.fields}
        path = f"{self.path}/{await create(session, self.service, self.path, wanted, self.created, self.wrapper)}"
        (await session.request("GET", self.service, path, token=True)).want(200)
        (await session.request("DELETE", self.service, path, token=True)).want(204)

    async def remove(self, session: Session) -> None:
        for each in await listed(session, self.service, f"{self.path}?name={session.api.canary}", self.plural):
            if each["name"] == session.api.canary:
                (await session.request("DELETE", self.service, f"{self.path}/{each['id']}", token=True)).want(204, 404)
