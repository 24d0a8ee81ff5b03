"""A service's object for a placement, and its optional protocols."""

from pathlib import Path

import pytest

from fournines.model import load, load_with_places
from fournines.model.service import Capability
from fournines.services import catalogue, implementing, service_as, services_in
from fournines.services.protocols import Overridable, QuorumBased, Supervised

CLOUDS = Path(__file__).parents[3] / "clouds"
EXTERNAL = ("services.galera.strategy=external", "services.rabbitmq.strategy=external")


@pytest.mark.parametrize(
    ("example", "changes", "classes"),
    [
        ("lab", (), ["GaleraCluster", "RabbitMQCluster"]),
        ("pair", (), ["MariaDBFailover", "RabbitMQFailover"]),
        ("lab", EXTERNAL, ["ExternalDatabase", "ExternalBroker"]),
    ],
)
def test_the_strategy_picks_the_class_and_each_declares_its_protocols(example, changes, classes):
    found = services_in(load_with_places(CLOUDS / f"{example}.yaml", catalogue(), changes)[0])
    assert [type(found[name]).__name__ for name in ("galera", "rabbitmq")] == classes
    # For third parties, the compatibility module also infers a protocol from a member's name.
    for service in (*found.values(), *catalogue().values()):
        for protocol in (*Capability.__subclasses__(), Overridable):
            assert isinstance(service, protocol) == (protocol in type(service).__mro__), (service, protocol)


def test_each_cell_has_its_own_object():
    cloud = load(CLOUDS / "cells.yaml", catalogue())
    first, second = (each for each in implementing(cloud, QuorumBased) if each.name.startswith("galera"))
    assert type(first) is type(second)
    assert {first.cell, second.cell} == {None, *cloud.cells}
    assert {host.name for host in first.placement.hosts}.isdisjoint(host.name for host in second.placement.hosts)


def test_settings_belong_to_one_cloud():
    clouds = [load_with_places(CLOUDS / "lab.yaml", catalogue(), [f"services.keystone.threads={n}"])[0] for n in (5, 7)]
    assert [services_in(each)["keystone"].settings.threads for each in clouds] == [5, 7]


def test_a_service_without_the_protocol_gets_its_defaults():
    cloud = load(CLOUDS / "lab.yaml", catalogue())
    assert not isinstance(services_in(cloud)["etcd"], Supervised)
    assert service_as(cloud, "etcd", Supervised).units(cloud) == catalogue()["etcd"].log_units
