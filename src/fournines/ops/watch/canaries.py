"""Prepares the probes of `--writes`, `--s3` and `--canary`."""

from __future__ import annotations

import hashlib
import re
import socket
from dataclasses import replace
from urllib.parse import quote

from fournines.clients.canaries import Canary, canaries
from fournines.clients.prober.selection import as_client
from fournines.clients.probes import Api, Session
from fournines.clients.probes._rest import listed
from fournines.clients.probes._s3 import GATEWAY
from fournines.errors import NinesError
from fournines.model.names import PROBE_PREFIX


def prepared(api: Api, watcher: str, *, writes: bool, s3: bool, guest: str | None) -> tuple[Api, list[Canary]]:
    """`watcher` tells this one from others on the machine, and is the same after a restart. Raises NinesError."""
    digest = hashlib.sha256(f"{socket.gethostname()} {watcher} {api.project}".encode()).hexdigest()
    api = replace(api, canary=f"nines-canary-{digest[:12]}")
    for flag, service in (("--s3" * s3, GATEWAY), ("--canary" * bool(guest), "nova")):
        if flag and service not in api.endpoints:
            raise NinesError(f"{flag}: the cloud has no {service}", "omit it", code="WATCH-PROBE-UNSUPPORTED")
    if s3:
        access, secret = as_client(api.as_member(), _s3_key, "get an S3 key")
        api = replace(api, access=access, secret=secret)
    if guest:
        api = replace(api, canary_guest=as_client(api, lambda session: _address(session, guest), "find the canary"))
    chosen = {"writes": writes, "s3": s3, "canary": guest}
    return api, [it for it in canaries().values() if chosen[it.flag] and (not it.writes or it.service in api.endpoints)]


async def _s3_key(session: Session) -> tuple[str, str]:
    """One of the user's, or a new one. Not that of drills, which delete it."""
    if "admin" in session.token.roles:
        raise NinesError(
            "--s3: the account has the role admin, and storage hosts can read an S3 key's secret",
            "give --os-cloud a plain member, or omit --s3",
            code="WATCH-S3-ADMIN",
        )
    path, project = f"/v3/users/{session.token.user}/credentials/OS-EC2", session.token.project
    for key in await listed(session, "keystone", path, "credentials"):
        if key["tenant_id"] == project and not key["access"].startswith(PROBE_PREFIX):
            return key["access"], key["secret"]
    response = await session.request("POST", "keystone", path, body={"tenant_id": project}, token=True)
    key = response.want(200, 201).object("credential")
    return key["access"], key["secret"]


async def _address(session: Session, guest: str) -> str:
    """`guest` is NAME or ID, with an optional :PORT."""
    name, port = found.groups() if (found := re.fullmatch(r"(.+):(\d+)", guest)) else (guest, "22")
    by_id = await session.request("GET", "nova", f"/v2.1/servers/{quote(name, safe='')}", token=True)
    named = await listed(
        session, "nova", f"/v2.1/servers/detail?name={quote(re.sub(r'[^A-Za-z0-9-]', '.', name))}", "servers"
    )
    servers = [by_id.object("server")] if by_id.status == 200 else [each for each in named if each["name"] == name]
    addresses = [each for server in servers for network in server["addresses"].values() for each in network]
    if len(servers) != 1 or not addresses or not 0 < int(port) < 65536:
        raise NinesError(
            f"--canary {guest}: found {len(servers)} servers with {len(addresses)} addresses",
            "give the ID of a running server of this project, and a port from 1 to 65535",
            code="WATCH-CANARY-UNKNOWN",
        )
    best = min(addresses, key=lambda each: (each.get("OS-EXT-IPS:type") != "floating", each["version"]))
    return f"{best['addr']}:{port}"
