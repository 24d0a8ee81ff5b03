"""Resuming the demo from an earlier run's resources."""

from __future__ import annotations

from types import SimpleNamespace
from typing import Any

import pytest

from fournines.clients.demo import build

SPARE, BOUND = SimpleNamespace(id="spare", device_id=""), SimpleNamespace(id="bound", device_id="g1")
CUSTOMERS = SimpleNamespace(id="theirs", device_id="g2")


@pytest.mark.parametrize(
    ("existing", "taken"), [([], "new"), ([SPARE], "spare"), ([SPARE, BOUND], "bound"), ([BOUND, SPARE], "bound")]
)
def test_the_guests_port_is_preferred_over_a_duplicate(existing: list[Any], taken: str) -> None:
    def ports(name: str, project_id: str = "") -> list[Any]:
        return existing if project_id == "admin" else [CUSTOMERS, *existing]

    def create_port(**given: object) -> Any:
        return SimpleNamespace(id="new")

    at: Any = SimpleNamespace(sdk=SimpleNamespace(network=SimpleNamespace(ports=ports, create_port=create_port)))
    at.project = "admin"
    unused: Any = None
    assert build._Builder(at, unused, unused)._port("inside", "group") == taken  # pyright: ignore[reportPrivateUsage]
