"""Third parties' classes, written with the names of release fc8bf788. Never rename anything here."""

from dataclasses import replace
from pathlib import Path

import pytest

from fournines import services
from fournines.clients.probes import ApiProbe
from fournines.deploy.stages import stages
from fournines.errors import SpecError
from fournines.model import load
from fournines.model.offers import Complaint
from fournines.model.ports import Pulse
from fournines.model.resources import Unit
from fournines.model.steps import Command, Obstacle, Spared, Step
from fournines.model.strategies import LOCAL
from fournines.ops import status
from fournines.ops.maintain import Duty
from fournines.services import Remark, Service, catalogue
from fournines.state import Vault

SMALL = Path(__file__).parents[2] / "clouds/small.yaml"
TRUE = Command(awaits="nothing", argv=("true",))
STEP = Step(name="prepare", host="n1", done=TRUE, run=TRUE, bound=7, again=(1,))


class Noting:
    def remarks(self, cloud, facts):
        return [*super().remarks(cloud, facts), Remark("a note", code="THIRD-NOTE")]


class Third(Noting, Service):
    name = "third"
    strategies = (LOCAL,)
    packages = ("third",)

    def resources(self, cloud, host, vault):
        yield Unit(name="third.service")

    def steps(self, cloud, vault):
        yield STEP

    def spared(self, cloud, host):
        return super().spared(cloud, host) or Spared(host=host.name, check=TRUE)

    def obstacles(self, cloud, vault):
        yield Obstacle(host="n1", found=TRUE, remedy="wait")


@pytest.fixture
def installed(monkeypatch):
    every = {**catalogue(), "third": Third()}
    monkeypatch.setattr(services, "instances", lambda *_: every)
    catalogue.cache_clear()
    yield
    catalogue.cache_clear()
    services.daemons.cache_clear()


def test_a_service_is_deployed_and_reports_its_status(installed, tmp_path):
    cloud = load(SMALL, catalogue())
    (stage,) = (each for each in stages(cloud, Vault(tmp_path)) if each.name == "third")
    assert [part.ok_to_stop.host for part in stage.parts] == ["n1", "n2", "n3"]
    assert [each.remedy for each in stage.preflight_checks] == ["wait"]
    assert [(each.timeout, each.retry_delays) for each in stage.steps] == [(7, (1,))]
    assert [each.code for each in status.service_lines(cloud, {}, ["third"])] == ["THIRD-NOTE"]


@pytest.mark.parametrize("base", [Third, object])
def test_a_service_refuses_a_cloud_file_with_or_without_a_base_class(installed, base):
    names = "name roles strategies designs needs failover endpoints by_default resource_patch at_most options placed"
    members = {name: getattr(Third, name) for name in names.split()}
    refusing = type("Refusing", (base,), {**members, "complaints": lambda *_: [Complaint(("sla",), "too high")]})
    with pytest.raises(SpecError, match="too high"):
        load(SMALL, {**catalogue(), "third": refusing()})


def test_our_services_can_be_called_and_extended_by_the_old_names():
    galera = catalogue()["galera"]

    class Patient(type(galera)):
        def without(self, lost):
            return replace(super().without(lost), timeout=999)

    assert Patient().force_quorum(["n1"]) == replace(galera.without(["n1"]), timeout=999)
    assert isinstance(catalogue()["memcached"].pulse, Pulse)


def test_a_field_is_read_and_replaced():
    assert (STEP.bound, STEP.again, replace(STEP, bound=9).timeout) == (7, (1,), 9)


def test_a_duty_and_a_probe():
    class Cache(Duty):
        def hosts(self, cloud):
            return ()

        def take(self, site, host):
            return [f"took {host}"]

        def give(self, site, host):
            return f"gave {host}"

    class Boot(ApiProbe):
        lasting = True

    assert (Cache().drain(None, "n1"), Cache().undrain(None, "n1")) == (["took n1"], "gave n1")
    assert (Boot.creates_resources, ApiProbe.creates_resources) == (True, False)


def test_an_object_of_the_catalogue_serves_every_strategy_and_cell():
    small, pair, cells = (load(SMALL.with_stem(name), catalogue()) for name in ("small", "pair", "cells"))
    assert [len(catalogue()["galera"].units(cloud=each)) for each in (small, pair)] == [2, 1]
    assert catalogue()["rabbitmq"].spared(pair, pair.hosts[0]) is None
    assert list(catalogue()["nova-cell.cell2"].processes(cells))
    assert catalogue()["memcached"].quorum({}) is None
