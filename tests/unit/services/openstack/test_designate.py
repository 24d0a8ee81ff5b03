"""Designate and its name servers, from the cloud file to the rendered files and the prediction."""

from __future__ import annotations

import re
from dataclasses import replace
from ipaddress import IPv4Network

import pytest
from fake_rest import CLOUDS

from fournines.design.predict.structure import Structures
from fournines.design.predict.visible import offered
from fournines.drills.audits.name_servers_current import judge
from fournines.errors import SpecError
from fournines.model import load
from fournines.model.resources import File, Unit
from fournines.services import catalogue, services_in
from fournines.services.bind import service as bind
from fournines.services.bind.onhost.bind_check import behind
from fournines.services.openstack.designate import egress, pool
from fournines.services.openstack.designate.service import Designate


@pytest.fixture
def having(tmp_path):
    def cloud(services="designate: {}"):
        (tmp_path / "dns.yaml").write_text((CLOUDS / "lab.yaml").read_text() + f"services: {{{services}}}\n")
        return load(tmp_path / "dns.yaml", catalogue())

    return cloud


def rendered(cloud, vault, service, host="c1"):
    found = catalogue()[service].resources(cloud, cloud.host(host), vault)
    return {each.path.rpartition("/")[2]: each.content for each in found if isinstance(each, File)}


def test_dns_is_opt_in(having, vault):
    without, cloud = having(""), having()
    assert cloud.services.keys() - without.services.keys() == {"designate", "bind"}
    assert "designate" not in rendered(without, vault, "neutron")["neutron.conf"]
    assert "external_dns_driver = designate" in rendered(cloud, vault, "neutron")["neutron.conf"]


@pytest.mark.parametrize(
    ("services", "key"),
    [
        ("bind: {}", "services.bind"),
        ("designate: {}, bind: {network: public}", "bind.network"),
        ("designate: {name_servers: [ns1]}", "name_servers"),
        ("designate: {name_servers: [192.0.2.1]}", "name_servers"),
        ("designate: {name_servers: [a.test, A.test.]}", "name_servers"),
        ('designate: {name_servers: ["a.test\\n"]}', "name_servers"),
        ("designate: {hostmaster: $host@a.test}", "hostmaster"),
        ("designate: {transfer_from: [anywhere]}", "transfer_from"),
    ],
)
def test_a_bad_entry_is_refused_by_its_key(having, services, key):
    with pytest.raises(SpecError, match=key):
        having(services)


def test_a_server_has_every_primary_and_its_own_first(having, vault):
    conf = rendered(having("designate: {}, bind: {network: external}"), vault, "bind", "c2")["fournines.conf"]
    assert re.findall(r"\.(\d+) port 5354", conf) == ["12", "11", "13"] * 2
    assert "listen-on { 10.71.0.12; 10.71.3.12; };" in conf
    assert {"recursion no;", "notify no;", "dnssec-validation no;"} <= {line.strip() for line in conf.splitlines()}


def test_only_the_producer_runs_without_locks(metal, vault):
    cloud = metal()
    files = rendered(cloud, vault, "designate", "ctl1")
    assert "backend_url" not in files["designate.conf"]
    assert [unit for unit in Designate().units(cloud)[1:] if "coordination" not in files[unit]] == [
        "designate-producer.service"
    ]


def test_a_changed_pool_is_stored_before_the_workers_restart(having, vault):
    cloud = having("designate: {name_servers: [NS1.a.test., ns2.a.test], workers: 1}")
    assert pool.ns_names(cloud) == ["ns1.a.test.", "ns2.a.test."]
    before, after = (next(iter(pool.steps(each, vault))) for each in (having(), cloud))
    assert (after.when, after.done != before.done) == ("started", True)
    declared = services_in(cloud)["designate"].resources(cloud, cloud.hosts[0], vault)
    units = {each.name: each for each in declared if isinstance(each, Unit)}
    assert {pool.FILE, egress.RULES} <= {*units["designate-worker.service"].reads}


@pytest.mark.parametrize(("cidr", "zones"), [("10.1.2.128/26", ["2.1.10"]), ("10.1.2.0/23", ["2.1.10", "3.1.10"])])
def test_reverse_zones_cover_the_external_network(cloud, cidr, zones):
    changed = replace(cloud, provider_networks={"x": replace(cloud.floating_network, cidr=IPv4Network(cidr))})
    assert pool.reverse_zones(changed) == [f"{each}.in-addr.arpa." for each in zones]


def test_designate_reaches_controllers_and_the_listed_primaries(having):
    rules = egress.ruleset(having("designate: {transfer_from: [192.0.2.0/24, 192.0.2.9]}"))
    assert re.findall(r"^ +(.*) accept$", rules, re.M) == [
        "ip daddr { 127.0.0.1, 10.71.0.10, 10.71.0.11, 10.71.0.12, 10.71.0.13 } meta l4proto tcp",
        "ip daddr { 127.0.0.1, 10.71.0.10, 10.71.0.11, 10.71.0.12, 10.71.0.13 } udp dport 53",
        "ip daddr 192.0.2.0/24 meta l4proto { tcp, udp } th dport 53",
    ]


def test_queries_need_only_a_name_server_and_nothing_needs_one_host(having):
    cloud = having()
    trees = {each.name: Structures(cloud).of(each) for each in offered(cloud) if each.name.startswith("dns")}
    assert [each.name for each in trees["dns"].dependencies] == ["bind"]
    assert {each.name for each in trees["dns-change"].dependencies} >= {"bind", "etcd", "galera", "rabbitmq"}
    assert not [name for tree in trees.values() for name in tree.spofs if re.search(r"\bc\d\b", name)]


def test_status_and_the_audit_see_a_stale_server_and_a_stuck_producer(cloud):
    zones = [("ok.", 100, 0, 900), ("old.", 200, 0, 800), ("stuck.", 100, 1, 700), ("new.", 998, 0, 2)]
    late = behind([[*map(str, each), "1000"] for each in zones], lambda _: 100)
    assert late == {"old.": 800, "stuck.": 700, "new.": 2}
    facts = {"c1": {"zones": 4, "behind": {"new.": 2}}, "c2": {"zones": 4, "behind": late}}
    (remark,) = bind.Bind().status_lines(cloud, {"bind": {**facts, "c3": {}}})
    assert (remark.code, remark.trouble, "c2" in remark.text) == ("DNS-ZONES-STALE", True, True)
    assert [judge(each)[0] for each in (facts, {"c1": facts["c1"]})] == ["fail", "ok"]
