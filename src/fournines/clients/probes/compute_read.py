"""List servers: Nova's API with the databases of its cells."""

from __future__ import annotations

from fournines.clients.probes._rest import ListProbe


class ComputeRead(ListProbe):
    name = "compute-read"
    service = "nova"
    path = "/v2.1/servers?limit=1"
