from __future__ import annotations

from fournines.cli.clouds import load
from fournines.clients.prober.run import Beat
from fournines.clients.probes import catalogue
from fournines.drills.request_rate import RecentRates, default_rate


def test_probe_rate_scales_with_cores_per_lab_host() -> None:
    lab = load("lab")
    assert len(lab.hosts) == 10
    assert default_rate(lab, 2) == 0.4
    assert default_rate(lab, 0.5) == 0.1, "two cores of a quarter of their speed"
    assert default_rate(lab, 8) == 1.0, "never more than the probes' own rates"


def test_recent_slowness_lowers_the_rate() -> None:
    lately = RecentRates(least=0.25, drills=3)
    assert [lately.share(each) for each in (0.6, 0.3, 0.6, 0.6, 0.6)] == [0.6, 0.3, 0.3, 0.3, 0.6]
    assert [lately.share(each) for each in (0.1, 0.6)] == [0.1, 0.25], "a past low is limited by `least`"


def test_real_hosts_get_the_full_rate() -> None:
    cloud = load("metal-example")
    assert default_rate(cloud, 0.5) == 1.0


def test_block_probes_are_never_slowed_down() -> None:
    token, disk = catalogue()["token"], catalogue()["block-write"]
    assert Beat.of(token, 0.5).interval_s == 2 * token.interval_s
    assert Beat.of(disk, 0.5).interval_s == disk.interval_s
    assert Beat.of(disk, 2).interval_s == disk.interval_s / 2
