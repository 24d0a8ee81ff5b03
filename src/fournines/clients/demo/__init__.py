"""The demo: a guest that boots from a volume, on its own network behind a router, with a floating IP.

`build.build` creates the missing resources and waits until the guest responds, `ensure.ensure` skips that if it already
responds, and `remove.remove` deletes everything. All find resources by name, so each can be killed and rerun.
"""

from __future__ import annotations

from typing import Final

from fournines.model.cloud import Cloud, Role
from fournines.services.ceph import options as ceph

ROLES: Final[tuple[Role, ...]] = ("compute", "network", "storage")
"""The host roles that a guest needs. An external Ceph replaces the storage hosts."""


def possible(cloud: Cloud) -> bool:
    """Whether the cloud can run the demo guest."""
    hosts = all(cloud.having(role) or (role == "storage" and ceph.is_external(cloud)) for role in ROLES)
    return hosts and cloud.floating_network is not None
