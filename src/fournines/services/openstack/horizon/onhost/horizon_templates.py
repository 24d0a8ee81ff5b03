"""Limits what Heat's panel fetches for a user: a template's URL, and the URLs of `get_file` and `type` in it.

Upstream's panel reads from any address, without a timeout or a limit of size.
"""

import urllib.request
from importlib import import_module
from io import BytesIO
from types import SimpleNamespace
from typing import Any
from urllib.parse import urlsplit

from fournines.services.openstack.common.onhost.outbound_guard import guard

RULES = "/etc/horizon/fournines-templates.json"
MAX_BYTES = 8 << 20
_TIMEOUT_S = 30


def fetch(url: str) -> BytesIO:
    """Raises OSError or ValueError, whose text the form shows."""
    if urlsplit(url).scheme not in ("http", "https"):
        raise ValueError("a template's URL must begin with http:// or https://")
    with guard(RULES), urllib.request.urlopen(url, timeout=_TIMEOUT_S) as response:  # noqa: S310 - checked above
        content = response.read(MAX_BYTES + 1)
    if len(content) > MAX_BYTES:
        raise ValueError(f"{url} is larger than {MAX_BYTES >> 20} MiB")
    return BytesIO(content)


def guard_heat_panel() -> None:
    for name in ("heat_dashboard.api.heat", "heatclient.common.utils"):
        module: Any = import_module(name)
        module.request = SimpleNamespace(**{**vars(urllib.request), "urlopen": fetch})
