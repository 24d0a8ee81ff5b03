"""Planned operations lose no request: standby, return from standby, and rolling restarts."""

from __future__ import annotations

import os
import time
from pathlib import Path

import pytest
from probe_support import failed_requests, probe_during
from running_lab import RunningLab

from fournines.drills.faults import named
from fournines.hosts import Host

pytestmark = [
    pytest.mark.lab,
    pytest.mark.timeout(1800),
    pytest.mark.skipif(os.geteuid() != 0, reason="a lab needs root: namespaces, mounts and cgroups"),
]


def test_standby_of_the_vip_holder_and_its_return(lab: RunningLab, tmp_path: Path):
    """Runs twice, so that the VIP also leaves a host that received it through a standby."""
    fault = named("standby")
    for _ in range(2):
        holder = lab.vip_holder()
        target = [lab.fleet[holder]]

        def standby_and_return(target: list[Host] = target) -> None:
            fault.inject(target)
            time.sleep(2)
            fault.heal(target)

        try:
            assert failed_requests(probe_during(lab, tmp_path, standby_and_return)) == []
        finally:
            # Heal every host, as a drill does: it cannot know an earlier drill's target.
            fault.heal([*lab.fleet.values()])
        assert lab.vip_holder() != holder, "the VIP must move, and not fail back"


@pytest.mark.parametrize(
    ("services", "unit"),
    [
        ("  keystone: {threads: 15}\n", "keystone.service"),
        ("  memcached: {megabytes: 48}\n", "memcached.service"),
        ("  rabbitmq: {memory_megabytes: 500}\n", "rabbitmq-server.service"),
        # The writer moves to another member, and back.
        ("  galera: {gcache_megabytes: 127}\n", "mariadb.service"),
    ],
    ids=["keystone", "memcached", "rabbitmq", "galera"],
)
def test_a_rolling_restart(lab: RunningLab, tmp_path: Path, services: str, unit: str):
    assert_rolling_restart(lab, tmp_path, lab.edited_file(tmp_path, services=services), unit)


def test_a_rolling_restart_of_every_database_client(lab: RunningLab, tmp_path: Path):
    file = lab.edited_file(tmp_path, ("\nhosts:\n", "\ntimers: {database_read: 29}\n\nhosts:\n"))
    apis = "keystone", "glance-api", "placement-api", "cinder-api", "neutron-api", "nova-api"
    others = "cinder-scheduler", "cinder-volume", "neutron-workers", "nova-conductor", "nova-scheduler"
    assert_rolling_restart(lab, tmp_path, file, *(f"{name}.service" for name in (*apis, *others)))


def assert_rolling_restart(lab: RunningLab, folder: Path, file: Path, *units: str) -> None:
    """Assert that applying the file restarts these units on every controller, and loses no request."""

    def invocation_ids() -> set[str]:
        show = ("systemctl", "show", "--value", "--property=InvocationID", *units)
        return {run for host in ("c1", "c2", "c3") for run in lab.on(host, *show).split()}

    before = invocation_ids()
    assert len(before) == 3 * len(units)
    try:
        assert failed_requests(probe_during(lab, folder, lambda: lab.nines("apply", file=file, timeout=1200))) == []
        assert not before & invocation_ids(), "a unit was not restarted"
    finally:
        lab.nines("apply", timeout=1200)


def test_a_reload_of_the_load_balancer(lab: RunningLab, tmp_path: Path):
    host = lab.vip_holder()
    reload = ("systemctl", "reload", "haproxy.service", "haproxy-local.service")
    assert failed_requests(probe_during(lab, tmp_path, lambda: lab.on(host, *reload))) == []
