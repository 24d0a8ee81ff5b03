from __future__ import annotations

from fournines.cli.clouds import load
from fournines.clients.prober.run import Beat
from fournines.clients.probes import catalogue
from fournines.drills.pace import Lately, usual


def test_probes_leave_a_lab_s_hosts_what_they_need() -> None:
    lab = load("lab")
    assert len(lab.hosts) == 10
    assert usual(lab, 2) == 0.4
    assert usual(lab, 0.5) == 0.1, "two cores of a quarter of their speed"
    assert usual(lab, 8) == 1.0, "never more than the probes' own rates"


def test_cores_that_were_slow_of_late_are_not_counted_on() -> None:
    lately = Lately(least=0.25, drills=3)
    assert [lately.share(each) for each in (0.6, 0.3, 0.6, 0.6, 0.6)] == [0.6, 0.3, 0.3, 0.3, 0.6]
    assert [lately.share(each) for each in (0.1, 0.6)] == [0.1, 0.25], "one bad moment does not blind the next drills"


def test_real_hosts_are_asked_as_the_probes_are_made() -> None:
    cloud = load("metal-example")
    assert usual(cloud, 0.5) == 1.0


def test_a_slow_lab_is_asked_less_but_not_for_its_disks() -> None:
    token, disk = catalogue()["token"], catalogue()["block-write"]
    assert Beat.of(token, 0.5).interval_s == 2 * token.interval_s
    assert Beat.of(disk, 0.5).interval_s == disk.interval_s
    assert Beat.of(disk, 2).interval_s == disk.interval_s / 2
