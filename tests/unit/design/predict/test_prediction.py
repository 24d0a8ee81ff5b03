"""Predictions checked against closed forms, published figures and independent simulations."""

from __future__ import annotations

import json
import math
from collections.abc import Mapping, Sequence

import numpy as np
import pytest
import renewal
from designs import OWN, analysed, cloud, predicted

from fournines.design.faulttree.streams import YEAR_S, Exponential, Fixed, expected
from fournines.design.predict.prediction import Prediction, predict

KINDS = "hardware", "system", "daemon", "disk", "rack", "feed", "switch"
HOURS = 8760.0


def only(**rates: str) -> list[str]:
    """Overrides under which only these kinds fail, and failovers cost nothing."""
    quiet = [f"rates.{kind}.per_year=0" for kind in KINDS if kind not in rates]
    return [*quiet, *OWN, "rates.failover.counted=false", *(f"rates.{kind}={value}" for kind, value in rates.items())]


def host(beta: float) -> str:
    """A rate with an unavailability of 0.001."""
    return f"{{mttf_hours: 999, repair_hours: 1, coverage: 0, beta: {beta}}}"


def two_of_three(u: float) -> float:
    """The probability that at least two of three are down."""
    return 3 * u**2 - 2 * u**3


@pytest.mark.parametrize(("beta", "published"), [(0, 2.998e-6), (0.05, 5.27e-5), (0.1, 1.02e-4)])
def test_two_of_three_hosts_with_and_without_common_causes_are_as_published(beta: float, published: float) -> None:
    """Keystone on three controllers, whose database, message bus and VIP need a quorum."""
    found = predicted("token", "lab", *only(hardware=host(beta)))
    alone, common = (1 - beta) * 1e-3, beta * 1e-3
    exact = 1 - (1 - two_of_three(alone)) * (1 - common)
    assert found.analysis.unavailability == pytest.approx(exact, rel=1e-12)
    assert found.availability == pytest.approx(1 - exact, rel=1e-12)
    assert exact == pytest.approx(published, rel=5e-3)


def test_how_often_two_of_three_are_down_and_how_long() -> None:
    found = predicted("token", "lab", *only(hardware=host(0)))
    u = 1e-3
    frequency = 3 * 2 * u * (1 - u) * (HOURS / 999) * (1 - u)
    assert found.analysis.outages_per_year == pytest.approx(frequency, rel=1e-12)
    (stream,) = found.streams
    assert stream.per_year * stream.mean_s == pytest.approx(two_of_three(u) * YEAR_S, rel=1e-12)
    assert stream.mean_s == pytest.approx(1800, rel=1e-3), "either of two one-hour repairs ends the outage"


def test_host_hardware_and_os_are_in_series() -> None:
    """Published: 8760 h / 100 min and 2893 h / 15 min in series."""
    rates = {
        "hardware": "{mttf_hours: 8760, repair_hours: 1.6666666666666667, beta: 0}",
        "system": "{mttf_hours: 2893, repair_hours: 0.25, beta: 0}",
    }
    up = 8760 / (8760 + 100 / 60) * 2893 / 2893.25
    found = analysed("guest", "small", *only(**rates))
    assert found.probabilities["host g1"] == pytest.approx(1 - up, rel=1e-12)
    assert found.unavailability == pytest.approx(1 - up * (1 - two_of_three(1 - up)), rel=1e-9)


def test_disks_of_one_host_are_one_loss() -> None:
    found = analysed("volume-io", "lab", *only(disk="{mttf_hours: 999, repair_hours: 1}"))
    assert found.unavailability == pytest.approx(two_of_three(1 - 0.999**2), rel=1e-12)


def test_two_feeds_have_a_common_cause() -> None:
    found = analysed("token", "lab", *only(feed=host(0.1)))
    assert found.unavailability == pytest.approx(1 - (1 - 9e-4**2) * (1 - 1e-4), rel=1e-12)


def test_feeds_of_different_hosts_have_the_same_common_cause() -> None:
    one_each = [f"racks.r{rack}.feeds=[{feed}]" for rack, feed in ((1, "a"), (2, "b"), (3, "b"))]
    found = analysed("token", "lab", *one_each, *only(feed=host(0.1)))
    assert found.unavailability == pytest.approx(1 - (1 - 9e-4) * (1 - 1e-4), rel=1e-12), "feed b carries two of three"
    apart = [f"racks.r{rack}.feeds=[{feed}]" for rack, feed in ((1, "a"), (2, "b"), (3, "c"))]
    found = analysed("token", "lab", "feeds=[a, b, c]", *apart, *only(feed=host(0.1)))
    assert found.unavailability == pytest.approx(1 - (1 - two_of_three(9e-4)) * (1 - 1e-4), rel=1e-12)


def test_a_host_on_one_feed_suffers_all_its_failures() -> None:
    """That includes the common-cause failures, which also hit the other feed."""
    found = analysed("volume-io", "good", "racks.r1.feeds=[a]", "racks.r2.feeds=[a]", *only(feed=host(0.1)))
    assert found.unavailability == pytest.approx(1 - (1 - 9e-4) * (1 - 1e-4), rel=1e-12)


def test_an_automatically_restarted_daemon_is_down_for_seconds() -> None:
    rate = "{mttf_hours: 1000, repair_hours: 2, restart_seconds: 36, coverage: 0.9, beta: 0}"
    found = analysed("token", "lab", *only(daemon=rate))
    down = 0.9 * 0.01 + 0.1 * 2
    assert found.probabilities["galera on c1"] == pytest.approx(down / (1000 + down), rel=1e-12)
    assert found.structure.parts["galera on c1"].per_year(found.rates) == pytest.approx(
        HOURS / (1000 + down), rel=1e-12
    )


def test_common_and_independent_failures_sum_to_the_rate() -> None:
    """A member's own and its group's unavailability sum to that of a part without a group."""
    found = analysed("token", "lab", *only(hardware=host(0.2), daemon=host(0.3)))
    groups = {"host c1": "all hosts at once", "galera on c1": "all of galera at once"}
    for one, group in groups.items():
        assert found.probabilities[one] + found.probabilities[group] == pytest.approx(1e-3, rel=1e-12)
    assert found.probabilities["all hosts at once"] == pytest.approx(2e-4, rel=1e-12)
    assert found.probabilities["all control hosts at once"] == 0, "hardware has no role"
    found = analysed("guest", "small", *only(system=host(0.2)))
    assert found.probabilities["host g1"] == pytest.approx(8e-4, rel=1e-12)
    assert found.probabilities["all compute hosts at once"] == pytest.approx(2e-4, rel=1e-12)
    assert found.probabilities["all hosts at once"] == 0


@pytest.mark.parametrize(("kind", "per_year"), [("site", 0.25), ("operator", 0.17)])
def test_site_and_operator_failures_add_their_rate_by_default(kind: str, per_year: float) -> None:
    u = 2 / (HOURS / per_year + 2)
    for service in ("token", "volume-io"):
        without = analysed(service, "lab", f"rates.{kind}.counted=false")
        counted = analysed(service, "lab")
        assert counted.unavailability == pytest.approx(1 - (1 - without.unavailability) * (1 - u), rel=1e-12)
        assert len(counted.structure.spofs) == len(without.structure.spofs) + 1
        more = counted.outages_per_year - without.outages_per_year
        assert more == pytest.approx(per_year, rel=1e-3)


def test_zero_rates_give_zero_downtime() -> None:
    found = predicted("api-write", "lab", *only())
    assert (found.availability, found.downtime_s, found.sla_met) == (1, 0, True)
    assert found.downtime.p_met == 1
    assert not found.causes


def test_failover_downtime_is_frequency_times_duration() -> None:
    """Only the loss of Galera's writer, one of three, costs time; for RabbitMQ and Ceph every lost host does."""
    rates = ["rates.failover={coverage: 0.9, repair_hours: 0.5}", *only(hardware=host(0.1))]
    rates.remove("rates.failover.counted=false")
    one = 0.9 * (HOURS / 999) * 0.999  # one host's independent failures, none of them while it is down
    found = predicted("api-write", "good", *rates)
    timers = cloud("good").timers
    hosts = {loss.service: loss for loss in found.losses if loss.what == "hosts"}
    assert {*hosts} == {"galera", "rabbitmq", "haproxy", "ceph-osd"}
    assert hosts["galera"].yearly_s == pytest.approx(one * (0.9 * timers.database_failover() + 0.1 * 1800), rel=1e-9)
    assert hosts["haproxy"].yearly_s == pytest.approx(one * (0.9 * timers.vip_failover() + 0.1 * 1800), rel=1e-9)
    assert hosts["rabbitmq"].yearly_s == pytest.approx(3 * one * (0.9 * timers.bus_failover() + 0.1 * 1800), rel=1e-9)
    # Three of the six hosts hold a replica of any object.
    assert hosts["ceph-osd"].yearly_s == pytest.approx(3 * one * (0.9 * timers.block_failover() + 0.1 * 1800), rel=1e-9)
    assert all(loss.yearly_s == 0 for loss in found.losses if loss.what == "daemons"), "no daemon fails"


def test_share_affected_by_a_storage_host_follows_the_replica_count() -> None:
    for size in (2, 3, 4, 6):
        few = f"services.ceph={{size: {size}, min_size: 1, failure_domain: host}}"
        (share,) = {each.share for each in predicted("volume-io", "good", few).losses if each.service == "ceph-osd"}
        assert share == size / 6


def test_daemons_that_are_killed_cost_their_own_timer_or_nothing() -> None:
    found = {(loss.service, loss.what): loss.seconds for loss in predicted("guest", "good").losses}
    timers = cloud("good").timers
    assert found["ceph-osd", "daemons"] == timers.osd_failover() != timers.block_failover()
    assert found["neutron-l3", "hosts"] == timers.router_failover()
    assert ("neutron-l3", "daemons") not in found, "a router keeps forwarding without its agent"


def test_a_failed_failover_lasts_until_repair_or_restart() -> None:
    (daemon,) = {each.failed_seconds for each in predicted("token", "lab").losses if each.what == "daemons"}
    assert daemon == pytest.approx(0.99 * 10 + 0.01 * 3600)
    (host,) = {each.failed_seconds for each in predicted("token", "lab").losses if each.what == "hosts"}
    assert host == 1800
    slow = predicted("token", "lab", "rates.daemon={coverage: 0, repair_hours: 9}")
    assert {each.failed_seconds for each in slow.losses} == {1800}, "an operator intervenes before the daemon's MTTR"


def test_the_vip_fails_over_without_fencing() -> None:
    fenced, not_fenced = (
        {(loss.service, loss.what): loss.coverage for loss in predicted("token", "good", *changes).losses}
        for changes in ((), ("hosts.ctl2.bmc=",))
    )
    assert {service for service, _ in fenced} == {"galera", "haproxy"}
    assert {*fenced.values()} == {0.99}
    assert fenced == not_fenced


def test_a_timer_twice_as_long_costs_twice_as_much(monkeypatch: pytest.MonkeyPatch) -> None:
    def parts(found: Prediction) -> Mapping[str, float]:
        return {cause.what.partition(",")[0]: cause.yearly_s for cause in found.causes}

    before = predicted("api-write", "lab")
    was = parts(before)
    timers = type(before.cloud.timers)
    original = timers.bus_failover
    monkeypatch.setattr(timers, "bus_failover", lambda self: 2 * original(self))  # pyright: ignore[reportUnknownLambdaType, reportUnknownArgumentType]
    now = parts(Prediction(before.analysis, before.cloud))
    assert was.keys() == now.keys()
    longer = {name for name in was if now[name] != pytest.approx(was[name])}
    assert now["failovers after a lost rack"] > was["failovers after a lost rack"]
    longer -= {"failovers after a lost rack"}
    assert longer == {f"rabbitmq failovers from lost {what}" for what in ("hosts", "daemons")}
    assert all(now[name] == pytest.approx(2 * was[name], rel=1e-12) for name in longer)


@pytest.mark.parametrize("name", ["lab", "small", "good"])
def test_structure_and_failovers_add_up(name: str) -> None:
    for found in predict(cloud(name)):
        total = found.analysis.unavailability * YEAR_S + math.fsum(loss.yearly_s for loss in found.losses)
        total += math.fsum(delay.yearly_s for delay in found.delays)
        assert expected(found.streams) == pytest.approx(total, rel=1e-12)
        for stream in found.streams:
            assert isinstance(stream.spread, Fixed if stream.name.endswith(", failover") else Exponential)
        assert found.downtime_s == pytest.approx(total, rel=1e-12)
        assert math.fsum(cause.yearly_s for cause in found.causes) == pytest.approx(total, rel=1e-9)
        worst_first = [cause.yearly_s for cause in found.causes]
        assert worst_first == sorted(worst_first, reverse=True)
        assert found.sla_met == (found.availability >= found.cloud.sla)
        assert (
            0
            < found.analysis.unavailability
            < found.analysis.structure.cut_sets.rare_event(found.analysis.probabilities)
        )


def test_the_simulated_mean_is_the_exact_one() -> None:
    for service in ("token", "api-write", "volume-io"):
        found = predicted(service, "lab", years=40_000)
        # The variance of a compound Poisson process: the rate times the second moment of one outage.
        variance = math.fsum(
            stream.per_year * stream.mean_s**2 * (1 if isinstance(stream.spread, Fixed) else 2)
            for stream in found.streams
        )
        error = math.sqrt(variance / 40_000)
        assert found.downtime.mean_s == pytest.approx(found.downtime_s, abs=3.5 * error)
        assert error < 0.02 * found.downtime_s
        low, high = found.downtime.interval_95
        assert low <= found.downtime.p_met <= high


def test_many_restarts_do_not_make_rare_repairs_shorter() -> None:
    """Compared with a simulation that draws each outage, for daemons with only common-cause failures."""
    rate = "{mttf_hours: 876, repair_hours: 2, restart_seconds: 10, coverage: 0.99, beta: 1}"
    found = predicted("token", "lab", *only(daemon=rate), years=40_000)
    rng = np.random.default_rng(7)
    all_of_them = rng.poisson(found.analysis.outages_per_year, 40_000)
    repairs = rng.binomial(all_of_them, 0.01)
    down = 10 * rng.standard_gamma(all_of_them - repairs) + 7200 * rng.standard_gamma(repairs)
    share_met = np.mean(down <= found.budget_s)
    assert 0.6 < share_met < 0.9
    assert found.downtime.p_met == pytest.approx(share_met, abs=0.01)


def test_the_seed_changes_the_percentiles_but_not_the_mean() -> None:
    first, again, other = (
        [each.as_json() for each in predict(cloud("lab"), years=3000, seed=seed)] for seed in (1, 1, 2)
    )
    assert json.dumps(first) == json.dumps(again) != json.dumps(other)
    assert [each["availability"] for each in first] == [each["availability"] for each in other]
    assert [each["p50_minutes"] for each in first] != [each["p50_minutes"] for each in other]


def test_json_matches_the_computed_values() -> None:
    found = predicted("token", "lab", years=2000)
    output = found.as_json()
    assert output["availability"] == found.availability
    assert output["downtime_minutes_per_year"] == pytest.approx(525_600 * (1 - found.availability), rel=1e-9)
    assert output["sla"] == 0.9999
    assert (output["p_sla_met"], output["p_sla_met_interval_95"]) == (
        found.downtime.p_met,
        [*found.downtime.interval_95],
    )
    assert output["p50_minutes"] <= output["p90_minutes"] <= output["p95_minutes"]
    assert math.fsum(cause["minutes_per_year"] for cause in output["causes"]) == pytest.approx(
        output["downtime_minutes_per_year"], rel=1e-9
    )
    for cause in output["causes"]:
        of_failover = "from lost" in cause["what"] or cause["what"] in {delay.what for delay in found.delays}
        assert (cause["birnbaum"] is None) == (cause["fussell_vesely"] is None) == of_failover
        assert of_failover or 0 < cause["fussell_vesely"] <= 1
    by_name = {cause["what"]: cause for cause in output["causes"]}
    group = by_name["all control hosts at once"]
    assert (
        group["birnbaum"]
        == found.analysis.importance.birnbaum["all control hosts at once"]
        == pytest.approx(1, abs=1e-3)
    )
    alone = [cut for cut in found.analysis.likeliest(1000) if cut.events == ("all control hosts at once",)]
    total = found.analysis.structure.cut_sets.rare_event(found.analysis.probabilities)
    assert group["fussell_vesely"] == pytest.approx(alone[0].probability / total)
    assert [*map(len, (output["cut_sets"],))] == [20]
    chances = [each["probability"] for each in output["cut_sets"]]
    assert chances == sorted(chances, reverse=True)
    for each in output["cut_sets"]:
        assert each["probability"] == pytest.approx(
            math.prod(found.analysis.probabilities[name] for name in each["parts"])
        )


def inflated(kinds: Sequence[str]) -> list[str]:
    """Rates so high that a short simulation sees thousands of outages. Each repair takes an hour."""
    mttf = {"daemon": 150, "disk": 400, "rack": 900, "feed": 60, "switch": 60}
    rates = {kind: f"{{mttf_hours: {mttf.get(kind, 40)}, repair_hours: 1, coverage: 0, beta: 0.05}}" for kind in kinds}
    return [f"rates.{kind}={value}" for kind, value in rates.items()] + ["rates.system.per_year=0"]


@pytest.mark.parametrize("service", ["token", "volume-io"])
def test_a_renewal_simulation_agrees_with_the_exact_result(service: str) -> None:
    found = analysed(service, "lab", *inflated([kind for kind in KINDS if kind != "system"]))
    parts = [renewal.Component(name, (1 - u) / u, 1.0) for name, u in found.probabilities.items() if u]
    hours = 150_000
    seen = renewal.simulate(parts, found.tree, hours, seed=5)
    low, high = seen.interval_95
    assert low <= found.unavailability <= high
    assert high - low < 0.15 * found.unavailability, "the interval is narrow enough to be meaningful"
    frequency = found.outages_per_year / HOURS
    assert seen.frequency == pytest.approx(frequency, abs=3.5 * math.sqrt(frequency / hours))
