"""The REST requests that most probes send."""

from __future__ import annotations

from collections.abc import Mapping
from typing import Any, ClassVar, cast

from fournines.clients.probes import ApiProbe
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


class ListProbe(ApiProbe):
    column = "read"
    interval_s = 1
    deadline_s = 5
    path: ClassVar[str]
    """Its last segment is also the key of the list. `{project}` stands for the project's ID."""
    portable_path: ClassVar[str] = ""
    """For another operator's cloud, which may be older."""

    async def once(self, session: Session, seq: int) -> str | None:
        path = self.portable_path if session.api.auth and self.portable_path else self.path
        path = path.format(project=session.token.project) if "{" in path else path
        await listed(session, self.service, path, path.partition("?")[0].rpartition("/")[2])


class WriteProbe(ApiProbe):
    column = "write"
    interval_s = 2
    deadline_s = 5
