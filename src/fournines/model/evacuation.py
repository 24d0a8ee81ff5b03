"""The number of guests that the loss of a compute host puts into instance HA's queue."""

from __future__ import annotations

import math

from fournines.model.cloud import Cloud
from fournines.model.derived import per_cloud

GUEST_VCPUS = 4
GUEST_GIGABYTES = 8
"""The assumed size of a guest, for a `load` that gives only totals."""


@per_cloud
def guests_per_host(cloud: Cloud) -> int:
    """From the cloud file's `load`, spread evenly over the compute hosts; without one, the profile's assumption."""
    load = cloud.load
    if load.guests is not None:
        total = load.guests
    elif load.guest_vcpus is not None:
        total = load.guest_vcpus / GUEST_VCPUS
    elif load.guest_memory_gigabytes is not None:
        total = load.guest_memory_gigabytes / GUEST_GIGABYTES
    else:
        return cloud.profile.assumed_guests
    return max(1, math.ceil(total / max(1, len(cloud.having("compute")))))
