"""Firewall rules from the ports that services declare, and port conflicts."""

from __future__ import annotations

import re
from collections.abc import Iterable, Mapping
from dataclasses import replace
from functools import cache
from pathlib import Path
from types import MappingProxyType
from typing import ClassVar

import pytest
from hypothesis import given
from hypothesis import strategies as st

from fournines.deploy import firewall
from fournines.errors import NinesError
from fournines.model import Cloud, load
from fournines.model.cloud import Host, Placement
from fournines.model.ports import Port, Proxy
from fournines.model.resources import Resource
from fournines.model.strategies import QUORUM, QUORUM_PROXIED
from fournines.services import Service, catalogue
from fournines.state import Vault

CLOUDS = Path(__file__).parents[3] / "clouds"
REACHES = ("host", "control", "cluster", "links", "management", "everybody", "internal", "public")


class Store(Service):
    """A made-up service whose ports a test chooses."""

    name = "store"
    strategies = (QUORUM,)
    packages = ()
    ports: ClassVar[tuple[Port, ...]] = (Port(8776),)

    def resources(self, cloud: Cloud, host: Host, vault: Vault) -> Iterable[Resource]:
        return ()


class Other(Store):
    name = "other"


def named(kind: type[Store], port: Iterable[Port], proxied: Proxy | None = None) -> Service:
    service = kind()
    service.ports = tuple(port)  # type: ignore[misc]
    service.proxy = proxied  # type: ignore[misc]
    return service


def having(lab: Cloud, monkeypatch: pytest.MonkeyPatch, *offered: Service) -> Cloud:
    """The lab's hosts with these services and the two HAProxy services."""
    real = {name: catalogue()[name] for name in ("haproxy", "haproxy-local")}
    offers: Mapping[str, Service] = MappingProxyType({**real, **{service.name: service for service in offered}})
    monkeypatch.setattr("fournines.services.catalogue", lambda: offers)
    placed = {
        service.name: Placement(
            service.name, QUORUM_PROXIED if service.proxy else QUORUM, lab.hosts, (), endpoints=(), options={}
        )
        for service in offered
    }
    return replace(lab, services={**{name: lab.services[name] for name in real}, **placed})


@cache
def the_lab() -> Cloud:
    return load(CLOUDS / "lab.yaml", catalogue())


@pytest.fixture
def lab() -> Cloud:
    return the_lab()


def accepted(rules: str, prefix: str) -> set[str]:
    """The ports, such as `tcp 22`, that rules with this match expression accept."""
    found: set[str] = set()
    for protocol, numbers in re.findall(rf"^ *{re.escape(prefix)}(tcp|udp) dport {{ (.*) }} accept$", rules, re.M):
        found |= {f"{protocol} {number}" for number in numbers.split(", ")}
    return found


def test_the_labs_rules(lab: Cloud) -> None:
    """tests/golden has the full text; these are the properties that must survive a change to it."""
    rules = firewall.ruleset(lab, lab.host("c2"))
    control = accepted(rules, "ip saddr @control ip daddr 10.71.0.12 ")
    assert control >= {"tcp 3306", "tcp 4444-4499", "tcp 4567", "tcp 4568", "tcp 9200"}, "Galera"
    assert control >= {"tcp 25672", "tcp 4369", "tcp 2379", "tcp 2380", "tcp 5000"}
    assert not control & {"tcp 11211", "tcp 8404", "tcp 8405"}, "these listen only on 127.0.0.1"
    assert accepted(rules, "ip daddr 10.71.0.10 ") >= {"tcp 5000"}, "the published endpoints"
    assert accepted(rules, "ip saddr @links ") == {"udp 5405"}, "Corosync"
    assert accepted(rules, "ip saddr 10.71.0.0/24 ip daddr 10.71.0.12 ") == {"tcp 22"}
    assert accepted(rules, "") == set(), "nothing is open to everybody on every address"
    assert "hook forward" not in rules
    assert "hook output" not in rules


def test_a_compute_host_reaches_no_more_of_a_controller_than_its_broker(lab: Cloud) -> None:
    """Its certificate would otherwise let it join the Galera cluster."""
    rules = firewall.ruleset(lab, lab.host("c2"))
    assert accepted(rules, "ip saddr @cluster ip daddr 10.71.0.12 ") == {"tcp 5671"}
    controllers = re.search(r"set control {.*?elements = { (.*?) }", rules, re.S)
    assert controllers
    assert controllers[1].split(", ") == ["10.71.0.11", "10.71.0.12", "10.71.0.13"]


def test_compute_hosts_open_migration_but_not_consoles_to_each_other(lab: Cloud) -> None:
    rules = firewall.ruleset(lab, lab.host("g1"))
    assert accepted(rules, "ip saddr @cluster ip daddr 10.71.0.41 ") == {"tcp 8022", "tcp 16514", "tcp 49152-49215"}
    assert accepted(rules, "ip saddr @control ip daddr 10.71.0.41 ") == {"tcp 6100-6799", "tcp 9201", "tcp 9204"}


def test_rules_without_controllers_have_no_empty_set(lab: Cloud) -> None:
    """A Ceph-only cloud, as when storage is built first."""
    storage = replace(lab, hosts=lab.having("storage"), services={"ceph": lab.services["ceph"]})
    rules = firewall.ruleset(storage, lab.host("s1"))
    assert "set control {" in rules
    assert not re.search(r"{\s*}", rules)


def test_the_operators_ssh_port_is_open() -> None:
    metal = load(CLOUDS / "metal-example.yaml", catalogue())
    assert accepted(firewall.ruleset(metal, metal.host("ctl1")), "") == {"tcp 22"}
    assert accepted(firewall.ruleset(metal, metal.host("cmp04")), "") == {"tcp 22", "tcp 2222"}
    assert "3306" not in firewall.ruleset(metal, metal.host("cmp04")), "no database on a compute host"


def test_the_operators_extra_ports_stay_open() -> None:
    """Typically a monitoring agent, whose server may be anywhere. Blocking it would raise alerts on a new cloud."""
    metal = load(CLOUDS / "metal-example.yaml", catalogue())
    assert "tcp 10050" in accepted(firewall.ruleset(metal, metal.host("sto1")), "ip daddr 10.20.0.31 ")
    firewall.refuse_port_conflicts(metal)
    with pytest.raises(NinesError, match=r"ctl1: provider.open and galera .* tcp 3306") as caught:
        firewall.refuse_port_conflicts(replace(metal, open_ports=(Port(3306, reach="routed"),)))
    assert caught.value.code == "DEPLOY-PORT-CONFLICT"


def test_one_port_for_two_services(lab: Cloud, monkeypatch: pytest.MonkeyPatch) -> None:
    cloud = having(lab, monkeypatch, named(Store, [Port(8776)]), named(Other, [Port(8776)]))
    with pytest.raises(NinesError) as caught:
        firewall.refuse_port_conflicts(cloud)
    assert caught.value.code == "DEPLOY-PORT-CONFLICT"
    assert re.fullmatch(r"c1: other and store .* tcp 8776 .* management address", caught.value.message)
    assert caught.value.remedy


@pytest.mark.parametrize(
    ("one", "two", "clash"),
    [
        (Port(9), Port(9, "udp"), False),
        (Port(9), Port(9, reach="host"), False),
        (Port(9), Port(9, reach="public"), False),
        (Port(9), Port(9, reach="management"), True),
        (Port(9, reach="everybody"), Port(9, reach="host"), True),
        (Port(9, reach="public"), Port(9, reach="public"), True),
        (Port(8405, reach="host"), Port(9), True),
        (Port(22), Port(9), True),
    ],
)
def test_which_ports_clash(lab: Cloud, monkeypatch: pytest.MonkeyPatch, one: Port, two: Port, clash: bool) -> None:
    """8405 on 127.0.0.1 is haproxy-local's, 22 on the management address is sshd's."""
    cloud = having(lab, monkeypatch, named(Store, [one]), named(Other, [two]))
    if clash:
        with pytest.raises(NinesError) as caught:
            firewall.refuse_port_conflicts(cloud)
        assert caught.value.code == "DEPLOY-PORT-CONFLICT"
    else:
        firewall.refuse_port_conflicts(cloud)


def test_a_proxied_service_listens_on_its_members_and_on_every_clients_loopback(
    lab: Cloud, monkeypatch: pytest.MonkeyPatch
) -> None:
    cloud = having(lab, monkeypatch, named(Store, (), Proxy(77, check_port=78)), named(Other, ()))
    found = {(each.port.number, each.port.reach) for each in firewall.listeners(cloud, lab.hosts[0])}
    assert {(77, "control"), (78, "control"), (77, "host")} <= found
    clashing = having(lab, monkeypatch, named(Store, (), Proxy(77, check_port=78)), named(Other, [Port(77)]))
    with pytest.raises(NinesError, match=r"other and store .* tcp 77"):
        firewall.refuse_port_conflicts(clashing)


ports = st.lists(
    st.builds(Port, st.sampled_from([9, 10, 11]), st.sampled_from(["tcp", "udp"]), st.sampled_from(REACHES)),
    max_size=4,
    unique=True,
)


@given(one=ports, two=ports)
def test_every_declared_port_is_opened_and_no_other(one: list[Port], two: list[Port]) -> None:
    lab = the_lab()
    with pytest.MonkeyPatch.context() as patch:
        cloud = having(lab, patch, named(Store, one), named(Other, two))
        rules = firewall.ruleset(cloud, lab.host("c1"))
    prefixes = {
        "everybody": "",
        "public": "ip daddr 10.71.0.10 ",
        "internal": "ip saddr @cluster ip daddr 10.71.0.10 ",
        "control": "ip saddr @control ip daddr 10.71.0.11 ",
        "cluster": "ip saddr @cluster ip daddr 10.71.0.11 ",
        "links": "ip saddr @links ",
        "management": "ip saddr 10.71.0.0/24 ip daddr 10.71.0.11 ",
    }
    for reach, prefix in prefixes.items():
        wanted = {f"{port.protocol} {port.number}" for port in [*one, *two] if port.reach == reach}
        assert accepted(rules, prefix) == wanted | ({"tcp 22"} if reach == "management" else set())
