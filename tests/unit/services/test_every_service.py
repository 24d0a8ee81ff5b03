"""What rollouts and `nines status` ask of each."""

from __future__ import annotations

from fournines.model import Cloud
from fournines.services import catalogue


def test_each_says_whether_it_is_healthy(cloud: Cloud) -> None:
    placed = {name: placement.hosts for name, placement in cloud.services.items() if placement.hosts}
    assert not [name for name, hosts in placed.items() if catalogue()[name].health(cloud, hosts[0]) is None]
