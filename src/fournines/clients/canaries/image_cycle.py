"""Create and delete an image without data."""

from __future__ import annotations

from fournines.clients.canaries._cycle import Cycle


class ImageCycle(Cycle):
    name = "image-cycle"
    service = "glance"
    path = "/v2/images"
    plural = "images"
