"""The cloud file of an anycast VIP, and its rules."""

import random
from itertools import product
from pathlib import Path

import pytest
from edited_cloud import edited, refused
from views import galera, host, member

from fournines.deploy.stages import stages
from fournines.drills.targets import resolve
from fournines.errors import NinesError
from fournines.services.bgp.onhost.anycast_rule import announcement, ring
from fournines.services.pacemaker import cib
from fournines.state import Vault

CLOUDS = Path(__file__).parents[3] / "clouds"
LAB, METAL = CLOUDS / "anycast.yaml", CLOUDS / "three-controllers.yaml"
ANYCAST = ("services.haproxy.strategy=anycast", "networks.management.vip=192.168.99.1")


def frr_conf(cloud, vault, name):
    (stage,) = (each for each in stages(cloud, vault) if each.name == "bgp")
    (part,) = (each for each in stage.parts if each.host == name)
    return next(each for each in part.resources if getattr(each, "path", "") == "/etc/frr/frr.conf")


def test_only_a_serving_controller_is_announced():
    for balancer, permitted, stopping, unfit in product(("responds", "hangs", "refuses"), *[(False, True)] * 3):
        found = announcement(balancer, permitted=permitted, stopping=stopping, unfit=unfit)
        assert (found != "withdrawn") == (permitted and not stopping and balancer != "refuses")
        assert found != "preferred" or (balancer, unfit) == ("responds", False)


def test_a_packet_visits_every_live_member_and_returns():
    choice = random.Random(1)
    for _ in range(300):
        members = list("abcdefg")[: choice.randint(2, 7)]
        alive = choice.sample(members, choice.randint(2, len(members)))
        at, ttl, visited = alive[0], ring(alive[0], members, alive)[1], []
        while ttl > 1:
            at, ttl = ring(at, members, alive)[0], ttl - 1
            visited.append(at)
        assert (sorted(visited), at) == (sorted(alive), alive[0])
    assert ring("a", "abc", ()) is None


def test_each_controller_peers_with_its_racks_router(tmp_path):
    cloud, vault = edited("hosts.c3.services.bgp.asn=65003", file=LAB), Vault(tmp_path)
    for name, asn, peer in (("c1", 65001, "10.88.0.254"), ("c2", 65001, "10.88.5.1"), ("c3", 65003, "10.88.6.1")):
        text = frr_conf(cloud, vault, name).content
        assert f"router bgp {asn}\n" in text
        assert {line.split()[1] for line in text.splitlines() if "neighbor " in line} == {peer}


def test_pacemaker_has_a_permit_instead_of_addresses():
    cloud = edited("services.cinder.strategy=active-backup", file=LAB)
    root = cib.configuration(cloud, cloud.having("control"), "off")
    assert [each.get("id") for each in root.iter("primitive") if "vip" in each.get("id")] == ["vip-permit"]
    assert not [each for each in root.find("constraints") if "vip" in (each.get("rsc"), each.get("with-rsc"))]


def test_a_floating_vip_avoids_the_writer_without_moving_for_it():
    cloud = edited(file=CLOUDS / "lab.yaml")
    root = cib.configuration(cloud, cloud.having("control"), "off")
    (rule,) = root.find(".//rsc_location[@id='vip-apart-galera']")
    stickiness = int(root.find(".//nvpair[@id='rsc-options-resource-stickiness']").get("value"))
    assert (rule[0].get("operation"), rule[0].get("value")) == ("ne", cloud.services["galera"].hosts[0].name)
    assert 0 < int(rule.get("score")) < stickiness


@pytest.mark.parametrize(
    ("change", "code"),
    [
        ("networks.management.vip=10.88.0.10", "FILE-BAD-ADDRESS"),
        ("networks.management.vip=10.88.5.10", "FILE-BAD-ADDRESS"),
        ("networks.management.vip=127.0.0.9", "FILE-BAD-ADDRESS"),
        ("networks.management.public_vip=10.88.3.9", "FILE-BAD-ADDRESS"),
        ("networks.management.public_vip=10.88.9.10", "FILE-ADDRESS-CONFLICT"),
        ("networks.external.vip=10.88.3.9", "FILE-MISPLACED-KEY"),
        ("services.haproxy.strategy=active-backup", "FILE-BAD-ADDRESS"),
        ("services.galera.strategy=anycast", "FILE-BAD-STRATEGY"),
        ("services.bgp.asn=64512", "FILE-SERVICE-CONFIG"),
        ("services.bgp.peers=10.88.0.2", "FILE-SERVICE-CONFIG"),
    ],
)
def test_a_bad_file_is_refused(change, code):
    assert refused(change, file=LAB).code == code


def test_bgp_needs_the_strategy_and_a_pair_a_tie_breaker():
    assert "set services.haproxy.strategy" in refused("services.bgp.asn=65002").message
    assert "tie-breaker" in refused(*ANYCAST, file=CLOUDS / "pair.yaml").message


def test_a_peer_must_be_in_the_controllers_subnet():
    assert (
        "192.168.98.1 is no other address" in refused(*ANYCAST, "services.bgp.peers=192.168.98.1", file=METAL).message
    )


def test_a_password_stays_one_word(tmp_path):
    file, vault = tmp_path / "password", Vault(tmp_path / "vault")
    cloud = edited(file=LAB)
    cloud.services["bgp"].options["password_file"] = str(file)
    file.write_text("s3cret!\n")
    conf = frr_conf(cloud, vault, "c1")
    assert (conf.secret, " password s3cret!\n" in conf.content) == (True, True)
    file.write_text("two words")
    cloud = edited(file=LAB)
    cloud.services["bgp"].options["password_file"] = str(file)
    with pytest.raises(NinesError) as caught:
        stages(cloud, vault)
    assert caught.value.code == "BGP-BAD-PASSWORD"


def test_the_target_vip_is_a_holder_that_is_not_the_writer():
    views = {name: host(pacemaker=member({"vip": True}), galera=member(galera())) for name in ("c1", "c2", "c3")}
    assert resolve("vip", views | {"g1": host()}, edited(file=LAB)) == ("c2",)
