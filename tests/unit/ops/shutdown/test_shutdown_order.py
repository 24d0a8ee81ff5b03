"""The order of a shutdown, on the example clouds."""

import functools

import pytest

from fournines.cli.clouds import load
from fournines.deploy.stages import stages
from fournines.model.resources import Unit
from fournines.ops.shutdown import customers, order
from fournines.services import service_as
from fournines.services.protocols import QuorumBased, Supervised
from fournines.state import Vault

CLOUDS = ("lab", "pair", "ovn", "cells", "small")


@pytest.fixture(scope="module")
def planned(tmp_path_factory):
    @functools.cache
    def plan(name):
        cloud = load(name)
        every = stages(cloud, Vault(tmp_path_factory.mktemp("vault")))
        waves = [*order.before_guests(cloud, every), *order.after_guests(cloud, every)]
        names = [stage.name for wave in waves for stage in wave]
        assert len(names) == len({*names})
        return cloud, every, {stage.name: number for number, wave in enumerate(waves) for stage in wave}

    return plan


def is_managed(stage):
    return any(isinstance(each, Unit) and each.managed for part in stage.parts for each in part.resources)


@pytest.mark.parametrize("name", CLOUDS)
def test_clients_stop_before_their_servers(planned, name):
    _, every, turn = planned(name)
    for stage in (each for each in every if each.name in turn and each.name != "haproxy"):
        # Pacemaker stops its own resources in order.
        stops = turn["pacemaker"] if is_managed(stage) else turn[stage.name]
        for server in (each for each in every if each.name in stage.after and each.name in turn):
            if not is_managed(stage):
                assert stops < (turn["pacemaker"] if is_managed(server) else turn[server.name]), (
                    stage.name,
                    server.name,
                )
            elif "haproxy" not in server.after:
                assert stops <= turn[server.name], (stage.name, server.name)


@pytest.mark.parametrize("name", CLOUDS)
def test_every_quorum_is_stopped_and_supervisors_go_first(planned, name):
    cloud, every, turn = planned(name)
    for each in cloud.services:
        if isinstance(service_as(cloud, each, Supervised), QuorumBased):
            assert each in turn
    assert max(turn["watchdog"], turn["recovery"]) < turn["nova-compute"] < turn["nova"] <= turn["keystone"]
    assert [stage.name for stage in order.before_guests(cloud, every)[-1]] == ["nova-compute"]
    assert turn["pacemaker"] < turn["ceph-osd"] < turn["ceph"]


@pytest.mark.parametrize("name", CLOUDS)
def test_hosts_stay_reachable_and_are_not_fenced(planned, name):
    assert planned(name)[2].keys().isdisjoint({"base", "openvswitch", "compute-agent", "corosync", "libvirt"})


def test_a_galera_member_stops_before_its_agent(planned):
    (galera,) = (stage for stage in planned("lab")[1] if stage.name == "galera")
    assert order.units(galera.parts[0]) == ["mariadb.service", "galera-member.service"]


def test_keystone_and_s3_stay_open():
    (line,) = (each for each in customers.rules(load("lab"), 60).splitlines() if "elements" in each)
    assert "timeout 60s" in line
    ports = {int(each) for each in line.partition("elements = {")[2].partition("}")[0].split(",")}
    assert {443, 8774, 8776, 9292, 9696} <= ports
    assert ports.isdisjoint({5000, 8080})
