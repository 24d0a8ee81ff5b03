"""List secrets: Barbican with its database."""

from __future__ import annotations

from fournines.clients.probes._rest import ListProbe


class SecretRead(ListProbe):
    name = "secret-read"
    service = "barbican"
    path = "/v1/secrets?limit=1"
