"""Deleting the demo's resources, and no others."""

from __future__ import annotations

from types import SimpleNamespace
from typing import Any

import pytest

from fournines.clients.demo import remove
from fournines.model.names import DEMO


class Neutron:
    """A fake Neutron with an unused external network."""

    def __init__(self, description: str, demos: int = 0) -> None:
        self.tenant = [SimpleNamespace(id=f"i{number}", name=DEMO) for number in range(demos)]
        self.external = SimpleNamespace(id="n", name="external", description=description)
        self.demo_routers = [SimpleNamespace(id=f"r{number}", name=DEMO) for number in range(demos)]
        self.customers = [SimpleNamespace(id="theirs", name=DEMO)]
        self.deleted: list[str] = []

    def networks(self, name: str, project_id: str = "") -> list[Any]:
        others = [] if project_id == "admin" else self.customers
        return [each for each in (*self.tenant, self.external, *others) if each.name == name]

    def routers(self, name: str = DEMO, project_id: str = "") -> list[Any]:
        others = [] if project_id == "admin" else self.customers
        return [each for each in (*self.demo_routers, *others) if each.name == name and each.id not in self.deleted]

    def delete_network(self, found: Any) -> None:
        self.deleted.append(found.id)

    delete_router = delete_network

    def none(self, **query: object) -> list[Any]:
        return []

    ips = ports = security_groups = none


def removed(neutron: Neutron) -> list[str]:
    at: Any = SimpleNamespace(sdk=SimpleNamespace(network=neutron), project="admin")
    remove._networks(at)  # pyright: ignore[reportPrivateUsage]
    return neutron.deleted


@pytest.mark.parametrize(("description", "deleted"), [("nines-demo", ["n"]), ("", []), ("to the world", [])])
def test_the_external_network_stays_unless_the_demo_created_it(description: str, deleted: list[str]) -> None:
    assert removed(Neutron(description)) == deleted


def test_duplicates_from_retries_are_all_deleted() -> None:
    assert removed(Neutron(DEMO, demos=2)) == ["r0", "r1", "i0", "i1", "n"]
