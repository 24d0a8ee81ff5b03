"""The REST requests that most probes send."""

from __future__ import annotations

from collections.abc import Mapping
from typing import Any, cast

from fournines.clients.probes._http import ProbeError, Session


async def listed(session: Session, service: str, path: str, key: str) -> list[dict[str, Any]]:
    """GET, expect 200, and return the list under `key`. Raises as `ApiProbe.once`."""
    answer = (await session.request("GET", service, path, token=True)).want(200)
    found = answer.object().get(key)
    if not isinstance(found, list):
        raise ProbeError("body", f"no list at {key}")
    return cast("list[dict[str, Any]]", found)


async def shown(session: Session, service: str, path: str, key: str) -> Mapping[str, Any]:
    """GET, expect 200, and return the object under `key`. Raises as `ApiProbe.once`."""
    return (await session.request("GET", service, path, token=True)).want(200).object(key)


async def create(
    session: Session, service: str, path: str, wanted: Mapping[str, Any], status: int, key: str = ""
) -> str:
    """POST a resource, wrapped in `key` if given; check the response's status and name, and return the id.

    Raises as `ApiProbe.once`.
    """
    keys = (key,) if key else ()
    answer = await session.request("POST", service, path, body={key: wanted} if key else wanted, token=True)
    got = answer.want(status).object(*keys)
    if not got.get("id") or got.get("name") != wanted["name"]:
        raise ProbeError("body", "the response does not match the request")
    return str(got["id"])
