"""What rolling restarts and `nines status` require of every service."""

from __future__ import annotations

from fournines.model import Cloud
from fournines.services import catalogue


def test_every_service_has_a_health_check(cloud: Cloud) -> None:
    placed = {name: placement.hosts for name, placement in cloud.services.items() if placement.hosts}
    assert not [name for name, hosts in placed.items() if catalogue()[name].health(cloud, hosts[0]) is None]
