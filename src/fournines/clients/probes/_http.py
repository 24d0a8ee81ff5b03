"""The probes' HTTPS client: it verifies certificates and never retries."""

from __future__ import annotations

import asyncio
import contextlib
import datetime as dt
import errno
import json
import math
import ssl
from collections.abc import Mapping, Sequence
from dataclasses import dataclass, field, replace
from pathlib import Path
from types import TracebackType
from typing import Any, Self, cast

import aiohttp

from fournines.clients.probes._connections import Connections, connector
from fournines.model.names import PROBE_PREFIX
from fournines.state import admin_password

GUEST = "guest"
"""The key of the demo guest in `Api.endpoints`."""
BALANCER = "balancer"
"""The key of the demo's load balancer."""
REJECTED = "credentials rejected"
DECLINED = {403: "forbidden", 429: "rate limited"}
"""Kinds of error with `Api.auth`. A provider's policy is neither uptime nor downtime."""
_JSON: Mapping[str, str] = {"Accept": "application/json"}
_LIFE_S = 600.0
"""The assumed lifetime of a token without valid timestamps."""
_REVOKED_S = 1.5
"""A change of the password also revokes the tokens that are issued in the rest of that second."""


class ProbeError(Exception):
    """A failed request. `kind` is a short stable label such as `status 503`; `detail` is free text."""

    def __init__(self, kind: str, detail: str = "") -> None:
        super().__init__(f"{kind}: {detail}" if detail else kind)
        self.kind = kind
        self.detail = detail


@dataclass(frozen=True, slots=True, kw_only=True)
class Api:
    """A cloud's endpoints and credentials. It has a password, so pass it to the prober by standard input only."""

    endpoints: Mapping[str, str]
    """Service -> URL without a path, such as `https://10.0.0.10:5000`."""
    ca_file: str
    username: str
    password: str = field(repr=False)
    project: str
    domain: str = "Default"
    region: str = "RegionOne"
    member: str = ""
    """The owner of the S3 key, in a project of the same name. Default: `username`."""
    member_password: str = field(default="", repr=False)
    access: str = ""
    """The access key id of the S3 key."""
    secret: str = field(default="", repr=False)
    guest: str = ""
    """The id of the demo guest, if there is one."""
    guest_fixed: str = ""
    """The demo guest's fixed IP."""
    name_servers: Sequence[str] = ()
    """The addresses of Designate's name servers."""
    names: str = PROBE_PREFIX
    """The name prefix of the guests, floating IPs and volumes that probes create."""
    auth: Mapping[str, Any] | None = field(default=None, repr=False)
    """For another operator's cloud: the login request. It is never repeated once Keystone has rejected it."""
    verify: bool = True
    """Verify certificates, by `ca_file` or else by the system's CAs."""
    vaults: Sequence[str] = ()
    """The folders in which a rotation leaves a new `password`."""
    canary: str = ""
    """The name of the resources of `clients/canaries/`."""
    canary_guest: str = ""
    """ADDRESS:PORT."""

    def as_member(self) -> Api:
        """The login of the S3 key's owner."""
        if not self.member:
            return self
        return replace(self, username=self.member, project=self.member, password=self.member_password, vaults=())


@dataclass(frozen=True, slots=True)
class Answer:
    """An HTTP response."""

    status: int
    headers: Mapping[str, str]
    body: bytes

    def want(self, *status: int) -> Answer:
        """Return self. Raises ProbeError unless the status is one of these."""
        if self.status not in status:
            text = self.body[:200].decode("utf-8", "replace").replace("\n", " ")
            raise ProbeError(f"status {self.status}", text)
        return self

    def object(self, *path: str) -> dict[str, Any]:
        """The JSON object under these keys of the body. Raises ProbeError when there is none."""
        try:
            value: object = json.loads(self.body)
        except ValueError as error:
            raise ProbeError("body", f"not JSON: {error}") from None
        return _object(value, *path)


def _object(value: object, *path: str) -> dict[str, Any]:
    """The value under these nested keys. Raises ProbeError unless it is an object."""
    for key in path:
        value = cast("dict[str, object]", value).get(key) if isinstance(value, dict) else None
    if not isinstance(value, dict):
        raise ProbeError("body", f"no object at {'.'.join(path) or 'the top'}")
    return cast("dict[str, Any]", value)


async def _no_retry(request: aiohttp.ClientRequest, handler: aiohttp.ClientHandlerType) -> aiohttp.ClientResponse:
    """Suppress aiohttp's automatic retry of a GET whose connection is dropped, which applies even to a fresh one."""
    try:
        return await handler(request)
    except aiohttp.ClientConnectorError:
        raise  # aiohttp does not retry these
    except aiohttp.ServerDisconnectedError as error:
        raise ProbeError("disconnected", str(error)) from error
    except aiohttp.ClientOSError as error:
        raise ProbeError(*describe(error)) from error


def describe(error: Exception) -> tuple[str, str]:
    """The (kind, detail) that a sample records for a failed request."""
    match error:
        case ProbeError():
            return error.kind, error.detail
        case TimeoutError():
            # The cancelled task may have attached what it was waiting for. Debian 12's Python sets no `__cause__`.
            return "deadline", str(error.__context__ or "")
        case aiohttp.ClientConnectorCertificateError() | aiohttp.ClientConnectorSSLError():
            return "tls", str(error)
        case OSError(errno=int(number)):
            kind = {errno.ECONNREFUSED: "refused", errno.ECONNRESET: "reset", errno.EHOSTUNREACH: "no route"}
            return kind.get(number, errno.errorcode.get(number, "connection")), str(error)
        case aiohttp.ClientOSError() | aiohttp.ClientConnectionResetError():
            # No errno: the connection closed before the request was written.
            return "disconnected", str(error)
        case aiohttp.ClientPayloadError():
            return "cut short", str(error)
        case _:
            return type(error).__name__, str(error)


def _client(connections: Connections, *traces: aiohttp.TraceConfig) -> aiohttp.ClientSession:
    return aiohttp.ClientSession(
        trace_configs=[*traces],
        connector=connector(connections),
        # The prober enforces exact deadlines; aiohttp would round long ones up to whole seconds.
        timeout=aiohttp.ClientTimeout(total=None, sock_connect=None),
        cookie_jar=aiohttp.DummyCookieJar(),
        middlewares=(_no_retry,),
    )


@dataclass(frozen=True, slots=True)
class Token:
    """A Keystone token and its scope."""

    id: str
    user: str
    """Id of the user."""
    project: str
    """Id of the project."""
    life_s: float = _LIFE_S
    """Seconds from issue to expiry."""
    roles: tuple[str, ...] = ()


def _life_s(token: Mapping[str, Any]) -> float:
    """Uses only Keystone's timestamps, since its clock may differ from ours."""
    try:
        issued, expires = (dt.datetime.fromisoformat(token[key]) for key in ("issued_at", "expires_at"))
        return max((expires - issued).total_seconds(), 1.0)
    except (KeyError, TypeError, ValueError):
        return _LIFE_S


class Session:
    """Sends requests as one user. Create and use it within one running event loop, as an async context manager.

    `connections` applies to the cloud's APIs. Requests to the demo guest always use fresh connections.
    """

    def __init__(self, api: Api, connections: Connections = "fresh") -> None:
        self.api = api
        self._ca = self._ca_fingerprint()
        self._tls = self._context()
        self._rejected = False
        self._password = self._token_password = api.password
        self._fresh = _client("fresh")
        self._apis = self._fresh if connections == "fresh" else _client(connections)
        connected = aiohttp.TraceConfig()
        connected.on_connection_create_end.append(self._reached)
        self._guests = _client("fresh", connected)
        self.guest_reached = -math.inf
        """The event loop time of the last connection to the demo guest. It distinguishes a slow guest from a network
        outage."""
        self._token: Token | None = None
        self._renew_at = 0.0
        self._renewal: asyncio.Task[None] | None = None

    def _context(self) -> ssl.SSLContext | bool:
        return self.api.verify and ssl.create_default_context(cafile=self.api.ca_file or None)

    async def __aenter__(self) -> Self:
        return self

    async def __aexit__(
        self, kind: type[BaseException] | None, error: BaseException | None, tb: TracebackType | None
    ) -> None:
        await self.close()

    async def close(self) -> None:
        """Close all connections and cancel a pending token renewal. Idempotent."""
        if self._renewal is not None:
            self._renewal.cancel()
            await asyncio.wait([self._renewal])
        await self._apis.close()
        await self._fresh.close()
        await self._guests.close()

    async def _reached(self, *_: object) -> None:
        self.guest_reached = asyncio.get_running_loop().time()

    async def request(
        self,
        method: str,
        service: str,
        path: str,
        *,
        body: object = None,
        token: bool = False,
        data: bytes | None = None,
        headers: Mapping[str, str] = _JSON,
    ) -> Answer:
        """Send one request and read the whole response. Redirects are not followed.

        Pass at most one of `body`, which is sent as JSON, and `data`, which is sent unchanged.
        """
        if self._rejected:
            raise ProbeError(REJECTED)
        password = self._token_password
        headers = {**headers, "X-Auth-Token": self.token.id} if token else headers
        client = self._guests if service in (GUEST, BALANCER) else self._apis
        url = self.api.endpoints[service] + path
        answer = await self._send(client, method, url, json=body, data=data, headers=headers)
        if token and answer.status == 401 and await self._replaced_token(password):
            return await self.request(method, service, path, body=body, token=True, data=data, headers=headers)
        if token and answer.status == 401:
            # This request has failed, but later ones get a new token.
            self._renew()
        if self.api.auth and answer.status in DECLINED:
            raise ProbeError(DECLINED[answer.status])
        return answer

    async def _replaced_token(self, password: str) -> bool:
        """Whether a rotation has changed this password, which revoked its token, and the session has a new one."""
        if self._token_password == password and admin_password.alternatives(self.api.vaults, password):
            await asyncio.shield(self._renew())
        return self._token_password != password

    async def visit(self, address: str) -> Answer:
        """GET / from the guest at this address, on a fresh connection."""
        return await self._send(self._fresh, "GET", f"http://{address}/", headers=_JSON)

    async def _send(self, client: aiohttp.ClientSession, method: str, url: str, **more: Any) -> Answer:
        # The TLS context is set per request, so that no connection verified against an old CA is reused.
        async with client.request(method, url, allow_redirects=False, ssl=self._tls, **more) as response:
            return Answer(response.status, response.headers, await response.read())

    async def authenticate(self) -> Token:
        """POST /v3/auth/tokens once, and check that the token is for the right user and project."""
        api = self.api
        answer = await self._log_in(tried := self._password)
        for password in admin_password.alternatives(api.vaults, tried) if answer.status == 401 else ():
            if (answer := await self._log_in(password)).status == 201:
                self._password = password
                break
        # A deleted application credential is a 404.
        if api.auth and (answer.status == 401 or (answer.status == 404 and b"Application Credential" in answer.body)):
            self._rejected = True
            raise ProbeError(REJECTED)
        answer.want(201)
        token_id = answer.headers.get("X-Subject-Token", "")
        token = answer.object("token")
        seen, project = _object(token, "user"), _object(token, "project")
        if not token_id or not seen.get("id") or not project.get("id"):
            raise ProbeError("body", "no token, or one without a user or project")
        if not api.auth and (seen.get("name"), project.get("name")) != (api.username, api.project):
            raise ProbeError("body", f"a token for {seen.get('name')} in {project.get('name')}")
        roles = tuple(str(role["name"]) for role in token.get("roles", ()))
        return Token(token_id, str(seen["id"]), str(project["id"]), _life_s(token), roles)

    async def _log_in(self, password: str) -> Answer:
        domain = {"name": self.api.domain}
        user = {"name": self.api.username, "domain": domain, "password": password}
        auth = self.api.auth or {
            "identity": {"methods": ["password"], "password": {"user": user}},
            "scope": {"project": {"name": self.api.project, "domain": domain}},
        }
        return await self.request("POST", "keystone", "/v3/auth/tokens", body={"auth": auth})

    async def prepare(self, deadline_s: float) -> None:
        """Obtain the token for the timed requests, before the first of them.

        Raises as `authenticate`, and TimeoutError.
        """
        started = asyncio.get_running_loop().time()
        async with asyncio.timeout(deadline_s):
            token = await self.authenticate()
            if self._token and self._password != self._token_password:
                await asyncio.sleep(_REVOKED_S)
                token = await self.authenticate()
        self._token, self._token_password = token, self._password
        self._renew_at = started + self._token.life_s / 2

    @property
    def token(self) -> Token:
        """Raises ProbeError if no token was obtained yet, which a client sees as a failed request."""
        if self._token is None:
            raise ProbeError("no token", "Keystone has not issued one yet")
        return self._token

    def refresh(self) -> None:
        """Handle token expiry and CA renewal. A long-running prober calls this about once a second.

        A missing token, or one past half of its lifetime, is replaced in the background, so no request uses an expired
        one. The CA file is reloaded when it changes.
        """
        if (seen := self._ca_fingerprint()) != self._ca:
            # The file may be half written or missing; the next call retries.
            with contextlib.suppress(OSError):
                self._tls = self._context()
                self._ca = seen
        if self._token is None or asyncio.get_running_loop().time() >= self._renew_at:
            self._renew()

    def _ca_fingerprint(self) -> tuple[int, int, int] | None:
        """A fingerprint that changes with the CA file."""
        try:
            seen = Path(self.api.ca_file).stat()
        except OSError:
            return None
        return seen.st_ino, seen.st_mtime_ns, seen.st_size

    def _renew(self) -> asyncio.Task[None]:
        """Obtain a new token in the background, one attempt at a time, outside every timed request."""
        if self._renewal is None or self._renewal.done():
            self._renewal = asyncio.create_task(self._try_renew())
        return self._renewal

    async def _try_renew(self) -> None:
        try:
            await self.prepare(10)
        except (ProbeError, aiohttp.ClientError, OSError):
            return  # the next 401 triggers a retry
