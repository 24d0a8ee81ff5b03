from __future__ import annotations

import pytest

from fournines.hosts.lab import weights


@pytest.mark.parametrize(
    ("kernel", "weight"), [("6.12.48+deb13-amd64", 1), ("7.2.9", 1), ("7.3.0-rc1", 8), ("7.10", 8), ("10.0.1", 8)]
)
def test_a_lab_weighs_more_where_the_scheduler_has_a_single_runqueue(kernel: str, weight: int) -> None:
    assert weights.of_lab(kernel) == weight


def test_network_hosts_outweigh_controllers_which_outweigh_storage() -> None:
    controller = weights.of_host({"control"})
    assert weights.of_host({"network"}) > controller
    assert weights.of_host({"compute", "storage"}) == weights.of_host({"control", "network"}) == controller
    assert 3 * weights.of_host({"storage"}) <= controller, "Ceph recovery would take all CPU"


def test_agent_hosts_load_late_unless_they_are_controllers() -> None:
    late = [
        roles for roles in ("network", "compute", "storage", "control compute") if weights.loads_late(roles.split())
    ]
    assert late == ["network", "compute"]
