from __future__ import annotations

import pytest

from fournines.hosts.lab import weights


@pytest.mark.parametrize(
    ("kernel", "weight"), [("6.12.48+deb13-amd64", 1), ("7.2.9", 1), ("7.3.0-rc1", 8), ("7.10", 8), ("10.0.1", 8)]
)
def test_a_lab_weighs_more_where_the_scheduler_has_a_single_runqueue(kernel: str, weight: int) -> None:
    assert weights.of_lab(kernel) == weight


def test_packets_come_before_apis_and_disks_after() -> None:
    controller = weights.of_host({"control"})
    assert weights.of_host({"network"}) > controller
    assert weights.of_host({"compute", "storage"}) == weights.of_host({"control", "network"}) == controller
    assert 3 * weights.of_host({"storage"}) <= controller, "disks that recover take it all"


def test_agents_are_waited_for_and_a_controller_which_is_never_calm_is_not() -> None:
    late = [
        roles for roles in ("network", "compute", "storage", "control compute") if weights.loads_late(roles.split())
    ]
    assert late == ["network", "compute"]
