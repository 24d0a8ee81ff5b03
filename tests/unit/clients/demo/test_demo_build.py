"""A demo that goes on from what an earlier one has left."""

from __future__ import annotations

from types import SimpleNamespace
from typing import Any

import pytest

from fournines.clients.demo import build

SPARE, BOUND = SimpleNamespace(id="spare", device_id=""), SimpleNamespace(id="bound", device_id="g1")


@pytest.mark.parametrize(
    ("there", "taken"), [([], "new"), ([SPARE], "spare"), ([SPARE, BOUND], "bound"), ([BOUND, SPARE], "bound")]
)
def test_of_two_ports_that_of_the_guest_is_taken(there: list[Any], taken: str) -> None:
    def ports(name: str) -> list[Any]:
        return there

    def create_port(**given: object) -> Any:
        return SimpleNamespace(id="new")

    at: Any = SimpleNamespace(sdk=SimpleNamespace(network=SimpleNamespace(ports=ports, create_port=create_port)))
    unused: Any = None
    assert build._Building(at, unused, unused)._port("inside", "group") == taken  # pyright: ignore[reportPrivateUsage]
