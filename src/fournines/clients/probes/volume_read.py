"""List volumes: Cinder's API with its database."""

from __future__ import annotations

from fournines.clients.probes._rest import ListProbe


class VolumeRead(ListProbe):
    name = "volume-read"
    service = "cinder"
    path = "/v3/volumes?limit=1"
    portable_path = "/v3/{project}/volumes?limit=1"
