"""`networks.migration`."""

from pathlib import Path

import pytest

from fournines.deploy import firewall
from fournines.errors import SpecError
from fournines.model import load_with_places
from fournines.services import catalogue

LAB = Path(__file__).parents[5] / "clouds/lab.yaml"
CHANGES = ["networks.migration.cidr=10.71.9.0/24", *(f"hosts.g{n}.networks.migration=10.71.9.4{n}" for n in (1, 2))]


def test_nova_the_certificates_and_the_firewall_agree_on_the_address(vault):
    cloud, _ = load_with_places(LAB, catalogue(), CHANGES)
    host = cloud.host("g1")
    (conf,) = catalogue()["nova-compute"].files(cloud, host, vault).values()
    assert conf["libvirt"]["live_migration_inbound_addr"] == "10.71.9.41"
    assert ["10.71.9.41" in each.addresses for each in catalogue()["libvirt"].certificates(cloud, host)] == [True] * 2
    rules = firewall.ruleset(cloud, host)
    assert "ip saddr @links tcp dport { 16514, 49152-49215 } accept" in rules
    assert "10.71.9.42" in rules


def test_every_compute_host_needs_an_address():
    with pytest.raises(SpecError, match=r"g2\.networks\.migration is required"):
        load_with_places(LAB, catalogue(), CHANGES[:2])
