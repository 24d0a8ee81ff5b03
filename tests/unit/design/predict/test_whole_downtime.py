"""A verdict counts all the downtime that the model knows."""

import math

import pytest
from designs import OWN, cloud, predicted

from fournines.design.predict.prediction import attainable_sla, predict
from fournines.design.predict.verdict import own_verdict, shortfall, verdict
from fournines.model.evacuation import guests_per_host

HOST_FAILURES = 0.95 * (1 + 8760 / 2893)
"""A year, without the common causes."""


def seconds(prediction, words):
    return sum(cause.yearly_s for cause in prediction.causes if words in cause.what)


def waited(limit_s, repair_s):
    return repair_s * (1 - math.exp(-limit_s / repair_s))


def test_the_lab_meets_its_slo_only_with_its_own_share():
    found = list(predict(cloud("lab")))
    for each, without in zip(found, predict(cloud("lab", *OWN)), strict=True):
        assert (each.sla_met, each.own.sla_met) == (False, True)
        assert each.own.downtime_s == pytest.approx(without.downtime_s)
        assert seconds(each, "whole site") + seconds(each, "human error") == pytest.approx(50.4 * 60, rel=1e-3)
    assert verdict(found).startswith("SLO 99.99 % NOT met by 12 services")
    assert own_verdict(found).startswith("Own share: met by all services")


def test_a_verdict_names_what_the_file_leaves_out():
    assert verdict([predicted("token", "lab", *OWN)]).endswith("(not counted: site, operator)")


def test_the_attainable_slo_is_met_and_the_next_is_not():
    found = [predicted("token", "lab")]
    assert attainable_sla(found) == 0.99987
    assert "`sla: 99.987`" in shortfall(found)
    assert [predicted("token", "lab", f"sla={sla}").sla_met for sla in (99.987, 99.988)] == [True, False]


@pytest.mark.parametrize(
    ("name", "load", "guests"),
    [
        ("lab", "{}", 1),
        ("metal", "{}", 20),
        ("metal", "{guests: 10, guest_vcpus: 800}", 3),
        ("metal", "{guest_vcpus: 800}", 50),
        ("metal", "{guest_memory_gigabytes: 320}", 10),
        ("metal", "{guests: 0}", 1),
    ],
)
def test_guests_on_a_host(name, load, guests):
    assert guests_per_host(cloud(name, f"load={load}")) == guests


def test_an_evacuation_follows_the_number_of_guests():
    one, twenty = (predicted("guest", "lab", f"load.guests={total}") for total in (2, 40))
    assert seconds(one, "evacuation queue") == 0
    assert seconds(twenty, "evacuation queue") == pytest.approx(HOST_FAILURES * 19 * 11 / 2, rel=1e-3)
    # Measured in a lab: the last of 20 guests responded 246.1 s after the fence.
    timers = twenty.cloud.timers
    assert 246.1 < timers.guest_failover(20) - timers.guest_failover() + timers.guest_start < 260


@pytest.mark.parametrize("hours", [0.5, 3])
def test_the_guests_of_a_lost_rack_wait_for_an_operator(hours):
    found = predicted("guest", "lab", f"rates.failover.repair_hours={hours}")
    expected = 0.02 * waited(hours * 3600 + 52.9, 4 * 3600)
    assert seconds(found, "operator after a lost rack") == pytest.approx(expected, rel=1e-3)
    assert seconds(predicted("token", "lab"), "operator after a lost rack") == 0, "nothing else needs a fence"


def test_an_only_feed_takes_the_bmc_unless_that_has_another():
    shared = predicted("guest", "good", "hosts.cmp1.feeds=[a]")
    apart = predicted("guest", "good", "hosts.cmp1.feeds=[a]", "hosts.cmp1.bmc.feeds=[b]")
    assert seconds(shared, "operator after a lost feed") > 5 * seconds(apart, "failovers after a lost feed") > 0
    assert seconds(apart, "operator after a lost feed") == 0


@pytest.mark.parametrize(("service", "name"), [("guest", "lab"), ("api-write", "pair")])
def test_a_dead_bmc_costs_one_response(service, name):
    """A pair's database, broker and volume manager wait for the same operator."""
    found = predicted(service, name, "rates.bmc.beta=0.2")
    expected = 0.95 * 0.2 * waited(1800, 6000)
    assert seconds(found, "died with its BMC") == pytest.approx(expected, rel=1e-3)


def test_galera_waits_for_a_controller_that_a_blackout_killed():
    blackouts = 0.05 + 0.05 * 8760 / 2893 + 0.01 + 0.005
    each = 0.01 * waited(1800, 6000)
    found = predicted("token", "lab")
    assert seconds(found.own, "after a blackout") == pytest.approx(blackouts * each, rel=1e-3)
    assert seconds(found, "after a blackout") == pytest.approx((blackouts + 0.25) * each, rel=1e-3)
    assert seconds(predicted("volume-io", "lab"), "after a blackout") == 0


def test_guests_without_room_wait_for_the_repair():
    assert seconds(predicted("guest", "good"), "fit on no other host") == 0
    full = predicted("guest", "good", "load.guest_vcpus=1000000", "rates.rack.per_year=0")
    repairs = 0.95 * (6000 + 900 * 8760 / 2893) - HOST_FAILURES * 87
    assert seconds(full, "fit on no other host") == pytest.approx(repairs, rel=1e-3)


def test_the_bounds_that_drills_know_are_counted():
    assert seconds(predicted("create-guest", "good"), "dead host") == pytest.approx(HOST_FAILURES * 27, rel=1e-3)
    one_agent = predicted("dhcp", "good", "services.neutron.dhcp_agents_per_network=1")
    assert seconds(one_agent, "only DHCP agent") == pytest.approx(HOST_FAILURES * 187, rel=0.1)
    assert seconds(predicted("dhcp", "good"), "only DHCP agent") == 0
    crashes = 0.99 * 8760 / 788.4
    assert seconds(predicted("guest", "good"), "Open vSwitch") == pytest.approx(crashes * (6 + 3.805), rel=1e-3)
