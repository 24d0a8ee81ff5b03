"""What the drills that lose data measure, and what they expect."""

import pytest

from fournines.cli.clouds import load
from fournines.clients.prober.selection import probes_of
from fournines.drills.faults import named
from fournines.drills.forecast import forecast
from fournines.drills.host_probes import assign_hosts
from fournines.drills.impact import lost_parts

CONTROLLERS = ("c1", "c2", "c3")


@pytest.mark.parametrize(("targets", "client"), [(CONTROLLERS[:1], "c2"), (CONTROLLERS, "g1")])
def test_block_probes_run_on_a_surviving_host(targets, client):
    lab = load("lab")
    assigned, skipped = assign_hosts(probes_of(lab), lab, {host.name: host for host in lab.hosts}, targets, 1)
    assert ([each.host.name for each in assigned], skipped) == ([client, client], [])


@pytest.mark.parametrize("name", ["data-loss", "controller-disks-loss"])
def test_no_timer_bounds_the_apis_and_guests_must_notice_nothing(name):
    lab, fault = load("lab"), named(name)
    found = forecast(lab, fault, CONTROLLERS, lost_parts(fault, CONTROLLERS, {}, lab), probes_of(lab), ())
    bounds = {each.probe.name: each.bound_s for each in found.probes}
    assert [bounds[probe] for probe in ("token", "compute-write", "guest-http", "block-write")] == [None, None, 0, 0]
