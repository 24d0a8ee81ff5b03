"""List resource providers: Placement with its database. The filter matches none, so the response stays small."""

from __future__ import annotations

from fournines.clients.probes._rest import ListProbe


class PlacementRead(ListProbe):
    name = "placement-read"
    service = "placement"
    path = "/resource_providers?name=fournines-probe"
