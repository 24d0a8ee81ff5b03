"""The exporter's invariants, and where metering runs."""

from __future__ import annotations

from types import SimpleNamespace

import pytest
from edited_cloud import edited, refused
from prometheus_client.parser import text_string_to_metric_families

from fournines.design.predict.structure import Structures
from fournines.design.predict.visible import offered
from fournines.services import catalogue
from fournines.services.metering.onhost import meter_exporter
from fournines.services.metering.onhost.meter_exporter import POLLED, Poller, Rates, Reading, exposition

VOLUME = Reading("volume.size", "p", "v", "", 3)
PARTS = {"ceilometer", "ceilometer-compute", "prometheus"}


def samples(text: bytes) -> list:
    return [sample for family in text_string_to_metric_families(text.decode()) for sample in family.samples]


@pytest.fixture
def slept(monkeypatch: pytest.MonkeyPatch) -> list[float]:
    sleeps: list[float] = []
    monkeypatch.setattr(meter_exporter, "time", SimpleNamespace(sleep=sleeps.append, monotonic=lambda: sum(sleeps)))
    return sleeps


@pytest.mark.parametrize("name", ["", 'x"} 1\nceilometer_vcpus{project="other', "a\\b", "日本"])
def test_a_name_stays_one_label(name: str):
    volume, polled = samples(exposition("volumes", [VOLUME._replace(name=name)], 600, 60))
    assert volume.labels == {"project": "p", "resource": "v", "resource_name": name}
    assert (polled.name, polled.value, polled.timestamp, volume.timestamp) == (POLLED, 60, 600, 600)


def test_a_failed_poll_publishes_nothing_and_an_empty_one_says_so(slept: list[float]):
    def read(start: int):
        yield from [VOLUME] if start < 180 else []
        if start == 120:
            raise OSError("refused")

    poller = Poller("volumes", read, 60)
    assert poller.poll(60)
    assert not poller.poll(120)
    assert ({each.timestamp for each in samples(poller.text)}, poller.problem()) == ({60}, "")
    slept.append(121)
    assert "refused" in poller.problem()
    assert poller.poll(180)
    assert ([each.name for each in samples(poller.text)], poller.problem()) == ([POLLED], "")


def test_a_late_result_stays_for_a_scrape(slept: list[float]):
    poller = Poller("volumes", lambda start: [], 60)
    assert poller.poll(60)
    assert poller.poll(120)
    assert sum(slept) == 30


def test_rates_survive_resets_and_span_no_gap():
    rates = Rates(10)

    def poll(start: int, **counters: int) -> dict | None:
        found = rates.of([Reading("bytes", "p", port, "", value) for port, value in counters.items()], start)
        return found and {each.resource: each.value for each in found}

    assert poll(0, a=1000) is None
    assert poll(10, a=1100, new=50) == {"a": 10, "new": 5}
    assert poll(20, a=30) == {"a": 3}
    assert poll(40, a=900) is None


def test_metering_is_opt_in_and_brings_its_parts():
    assert edited("services.ceilometer={}").services.keys() - edited().services.keys() == PARTS
    assert refused("services.aodh={}").code == "FILE-SERVICE-DEPENDENCY"
    assert "300" in refused("services.ceilometer.interval_seconds=45").message


def test_no_host_is_a_single_point_of_failure():
    cloud = edited("services.ceilometer={}", "services.aodh={}")
    trees = {each.name: Structures(cloud).of(each) for each in offered(cloud)}
    for name in ("metering", "alarms"):
        assert any(part.startswith("prometheus on ") for part in trees[name].parts)
        assert not [part for part in trees[name].spofs if trees[name].parts[part].host]


def test_a_compute_host_gets_no_credentials(cloud, vault):
    assert "PASSWORD" not in repr(list(catalogue()["ceilometer-compute"].resources(cloud, cloud.host("g1"), vault)))


def test_status_names_failing_polls(cloud):
    facts = {"ceilometer": {"c1": {"failing": {"images": "503"}}, "c2": {"failing": {}}, "c3": {}}}
    (remark,) = catalogue()["ceilometer"].status_lines(cloud, facts)
    assert (remark.code, remark.trouble) == ("METERING-POLL-FAILED", True)
