"""Prepares, reads back and removes the probes' objects through the S3 API."""

from __future__ import annotations

import asyncio
import hashlib
import json
from collections.abc import Awaitable, Callable, Collection, Iterable, Mapping
from typing import TypeVar
from xml.etree import ElementTree

from fournines.clients.prober.selection import as_client
from fournines.clients.probes import Api, Probe, Session
from fournines.clients.probes._objects import content, path
from fournines.clients.probes._s3 import ask

_CONCURRENCY = 8

T = TypeVar("T")


def ready(api: Api, probes: Iterable[Probe]) -> int:
    """Create the S3 key, an empty bucket and the objects that probes read. Returns how many old objects were removed.

    Does nothing if no probe uses objects. Raises DrillError.
    """
    users = [probe for probe in probes if probe.stores or probe.fetches]

    async def make(session: Session) -> int:
        await _key(session)
        # 409: a killed drill left the bucket behind.
        (await ask(session, "PUT", path())).want(200, 409)
        removed = await _empty(session)
        for probe in users:
            if probe.fetches:
                (await ask(session, "PUT", path(probe.fetches), content(probe.fetches))).want(200)
        return removed

    return as_client(api.as_member(), make, "prepare the probes' bucket") if users else 0


def remove(api: Api, probes: Iterable[Probe]) -> int:
    """Remove the objects, the bucket and the key. Returns the number of objects. Raises DrillError."""

    async def delete(session: Session) -> int:
        removed = await _empty(session)
        (await ask(session, "DELETE", path())).want(204, 404)
        key = hashlib.sha256(api.access.encode()).hexdigest()
        (await session.request("DELETE", "keystone", f"/v3/credentials/{key}", token=True)).want(204, 404)
        return removed

    users = any(probe.stores or probe.fetches for probe in probes)
    return as_client(api.as_member(), delete, "remove the probes' bucket") if users else 0


def lost(api: Api, keys: Collection[str]) -> Mapping[str, str]:
    """Key -> defect, for each of these objects that is missing or has the wrong content. Raises DrillError."""

    async def read(session: Session) -> dict[str, str]:
        async def defect(key: str) -> str:
            answer = (await ask(session, "GET", path(key))).want(200, 404)
            if answer.status == 404:
                return "not there"
            return "" if answer.body == content(key) else "other content"

        return {key: bad for key, bad in (await _each(defect, keys)).items() if bad}

    return as_client(api.as_member(), read, "read the probes' objects back") if keys else {}


async def _key(session: Session) -> None:
    """Register the session's S3 key in Keystone. The credential's id is derived from the access key."""
    blob = json.dumps({"access": session.api.access, "secret": session.api.secret})
    token = session.token
    wanted = {"type": "ec2", "user_id": token.user, "project_id": token.project, "blob": blob}
    answer = await session.request("POST", "keystone", "/v3/credentials", body={"credential": wanted}, token=True)
    answer.want(201, 409)


async def _empty(session: Session) -> int:
    removed = 0
    while True:
        # S3 lists at most 1000 keys per request.
        answer = (await ask(session, "GET", path() + "?list-type=2")).want(200, 404)
        if answer.status == 404:
            return removed
        found = ElementTree.fromstring(answer.body)  # noqa: S314 - the cloud's own response
        keys = [str(each.text) for each in found.iter() if each.tag.endswith("}Key")]
        if not keys:
            return removed

        async def drop(key: str) -> None:
            (await ask(session, "DELETE", path(key))).want(204, 404)

        await _each(drop, keys)
        removed += len(keys)


async def _each(do: Callable[[str], Awaitable[T]], keys: Collection[str]) -> dict[str, T]:
    """Key -> result of `do`, with limited concurrency."""
    slots = asyncio.Semaphore(_CONCURRENCY)

    async def one(key: str) -> T:
        async with slots:
            return await do(key)

    return dict(zip(keys, await asyncio.gather(*(one(key) for key in keys)), strict=True))
