"""List images: Glance with its database."""

from __future__ import annotations

from fournines.clients.probes._rest import ListProbe


class ImageRead(ListProbe):
    name = "image-read"
    service = "glance"
    column = "image"
    path = "/v2/images?limit=1"
