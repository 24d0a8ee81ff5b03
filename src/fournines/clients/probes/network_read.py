"""List networks: Neutron's API with its database."""

from __future__ import annotations

from fournines.clients.probes._rest import ListProbe


class NetworkRead(ListProbe):
    name = "network-read"
    service = "neutron"
    path = "/v2.0/networks?limit=1"
