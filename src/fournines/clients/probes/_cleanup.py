"""Waits for and deletes the resources that probes create asynchronously: guests, floating IPs and volumes.

They are identified by name only, whichever process created them.
"""

from __future__ import annotations

import asyncio
import contextlib
import re
from collections.abc import Awaitable, Callable, Generator, Mapping
from typing import Any, TypeVar
from urllib.parse import quote

import aiohttp

from fournines.clients.probes._http import ProbeError, Session, describe
from fournines.clients.probes._rest import create, listed

_POLL_S = 1.0
_POLL_TIMEOUT_S = 5.0
_NOT_YET = (400, 409)
"""Statuses for a resource in a transitional state. Its deletion is retried."""
_OURS = "made-by", "fournines"
"""Volume metadata to filter by, since Cinder cannot list by name prefix."""
T = TypeVar("T")


def name_of(session: Session, seq: int) -> str:
    """The name of the resources that request `seq` creates."""
    return f"{session.api.names}-{seq}"


async def volume(session: Session, seq: int) -> str:
    """Request a 1 GiB volume and return its id. Raises as `ApiProbe.once`."""
    wanted = {"name": name_of(session, seq), "size": 1, "metadata": dict([_OURS])}
    return await create(session, "cinder", "/v3/volumes", wanted, 202, "volume")


async def until(
    check: Callable[[], Awaitable[T]], what: str, kind: str, shown: Callable[[], Awaitable[Mapping[str, Any]]]
) -> T:
    """Poll `check` once a second, ignoring its failures, and return its first true result.

    `shown` fetches the resource, of type `kind`. If a deadline cancels the wait, the message names `what` and the
    resource's last status. Raises ProbeError if that status is ERROR.
    """
    state = "unknown"
    with _cancel_message(lambda: f"no {what}, the {kind} was {state}"):
        while True:
            found, now = await asyncio.gather(_poll_once(check), _poll_once(shown))
            if found:
                return found
            state = str(now.get("status")) if now else state
            if state.upper() == "ERROR":
                fault: Mapping[str, Any] = now.get("fault") or {} if now else {}
                raise ProbeError(f"{kind} ERROR", str(fault.get("message", "no fault message")))
            await asyncio.sleep(_POLL_S)


async def undo(session: Session, seq: int) -> None:
    """Delete whatever request `seq` created, regardless of its outcome, and wait until it is gone."""
    await remove(session, f"^{name_of(session, seq)}$")


async def remove(session: Session, name: str) -> int:
    """Delete all guests, floating IPs and volumes whose names match the regular expression, and return their number.

    Retries until none is left, so the caller must set a deadline.
    """
    found: set[str] = set()
    last = "no response"
    with _cancel_message(lambda: last):
        while True:
            try:
                left = await _remaining(session, name)
                if not left:
                    return len(found)
                found |= {of for of, _, _ in left}
                last = f"not deleted: {', '.join(path for _, _, path in sorted(left))}"
                for _, service, path in sorted(left):
                    answer = await session.request("DELETE", service, path, token=True)
                    answer.want(202, 204, 404, *_NOT_YET)
            except (ProbeError, aiohttp.ClientError, OSError) as error:
                last = ": ".join(filter(None, describe(error)))
            await asyncio.sleep(_POLL_S)


async def _remaining(session: Session, name: str) -> set[tuple[str, str, str]]:
    """(id, service, next path to DELETE) of each remaining resource."""
    servers = await listed(session, "nova", f"/v2.1/servers?name={quote(name, safe='')}", "servers")
    left = {(str(each["id"]), "nova", f"/v2.1/servers/{each['id']}") for each in servers}
    mine = f"/v2.0/floatingips?project_id={session.token.project}&fields=id&fields=description"
    for each in await listed(session, "neutron", mine, "floatingips"):
        if re.search(name, each["description"] or ""):
            left.add((str(each["id"]), "neutron", f"/v2.0/floatingips/{each['id']}"))
    if "cinder" in session.api.endpoints:
        ours = quote(str(dict([_OURS])), safe="")
        for each in await listed(session, "cinder", f"/v3/volumes/detail?metadata={ours}", "volumes"):
            if re.search(name, each["name"] or ""):
                left |= {(str(each["id"]), *path) for path in _volume(each)}
    return left


def _volume(shown: Mapping[str, Any]) -> list[tuple[str, str]]:
    """A volume's attachments must be deleted before the volume."""
    of = [str(each["server_id"]) for each in shown["attachments"]]
    attachments = [("nova", f"/v2.1/servers/{server}/os-volume_attachments/{shown['id']}") for server in of]
    return attachments or [("cinder", f"/v3/volumes/{shown['id']}")]


async def _poll_once(check: Callable[[], Awaitable[T]]) -> T | None:
    """The result of one poll; None if it failed or took longer than 5 s."""
    with contextlib.suppress(ProbeError, aiohttp.ClientError, OSError):
        async with asyncio.timeout(_POLL_TIMEOUT_S):
            return await check()
    return None


@contextlib.contextmanager
def _cancel_message(why: Callable[[], str]) -> Generator[None]:
    """Attach `why()` as the message if this block is cancelled."""
    try:
        yield
    except asyncio.CancelledError:
        raise asyncio.CancelledError(why()) from None
