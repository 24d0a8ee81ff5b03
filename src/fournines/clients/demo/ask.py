"""Fetches the demo guest's status over HTTP."""

from __future__ import annotations

import http.client
import urllib.request
from ipaddress import IPv4Address

from fournines.clients.demo.guest.status import GuestStatus, parse
from fournines.errors import NinesError

TIMEOUT = 2.0
"""The timeout of one request, in seconds."""


def ask(address: IPv4Address, timeout: float = TIMEOUT) -> GuestStatus:
    """The status of the guest at this address. Raises OSError, or NinesError for an invalid response."""
    # Ignore proxy settings in the environment.
    opener = urllib.request.build_opener(urllib.request.ProxyHandler({}))
    try:
        with opener.open(f"http://{address}/", timeout=timeout) as response:
            return parse(response.read(65536))
    except http.client.HTTPException as error:
        raise NinesError(f"invalid HTTP response from {address}: {error!r}", code="DEMO-BAD-RESPONSE") from error


def answer(address: str, server: str) -> GuestStatus | None:
    """The status of the guest with the id `server`; None if there is no valid response, or another guest responds."""
    try:
        found = ask(IPv4Address(address))
    except (OSError, NinesError):
        return None
    return found if found.uuid == server else None
