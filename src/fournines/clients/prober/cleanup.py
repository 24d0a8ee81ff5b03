"""Deletes the guests, floating IPs and volumes that a killed or failed prober left behind."""

from __future__ import annotations

from fournines.clients.prober.selection import as_client
from fournines.clients.probes import Api
from fournines.clients.probes._cleanup import remove as removed


def remove(api: Api) -> int:
    """Delete all whose names start with `Api.names`, and return their number. Raises DrillError."""
    return as_client(api, lambda session: removed(session, f"^{api.names}-"), "delete the probes' resources")
