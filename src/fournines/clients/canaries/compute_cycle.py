"""Create and delete a server group."""

from __future__ import annotations

from types import MappingProxyType

from fournines.clients.canaries._cycle import Cycle


class ComputeCycle(Cycle):
    name = "compute-cycle"
    service = "nova"
    path = "/v2.1/os-server-groups"
    plural = "server_groups"
    wrapper = "server_group"
    created = 200
    fields = MappingProxyType({"policies": ["anti-affinity"]})
