"""What an operator does on purpose costs no request: standby, taking back, and restarts of every service in turn."""

from __future__ import annotations

import os
import time
from collections.abc import Callable
from dataclasses import replace
from pathlib import Path

import pytest
from standing_lab import Standing

from fournines.clients.prober import samples
from fournines.clients.prober.run import Beat, Plan
from fournines.clients.prober.samples import Sample
from fournines.clients.prober.selection import api_of, probes_of
from fournines.clients.probes import ApiProbe
from fournines.drills import objects, rows
from fournines.drills.faults import named
from fournines.drills.fleet import ProbeFleet
from fournines.hosts import Host

pytestmark = [
    pytest.mark.lab,
    pytest.mark.timeout(1800),
    pytest.mark.skipif(os.geteuid() != 0, reason="a lab needs root: namespaces, mounts and cgroups"),
]

PATIENCE_S, SPEED = 20.0, 0.25
"""Of the probes here: what is asked is whether a request is lost, not how slow this machine is just now. On slow cores
twice as many filled them, beside what is restarted."""


def probed(standing: Standing, folder: Path, action: Callable[[], object]) -> list[Sample]:
    """Every request of every API's probes while the action was under way, and for 4 s before and after it."""
    every = [probe for probe in probes_of(standing.cloud) if isinstance(probe, ApiProbe)]
    probes = [probe for probe in every if not probe.guest_path]
    api = api_of(standing.cloud, standing.state.vault())
    # Names that probes give are unique in a run, not among runs.
    rows.remove(standing.fleet["c1"], probes)
    objects.ready(api, probes)
    beats = tuple(replace(Beat.of(probe, SPEED), deadline_s=PATIENCE_S) for probe in probes)
    file = folder / f"samples-{time.monotonic_ns()}.jsonl"
    with ProbeFleet(Plan(api=api, beats=beats, samples=file)) as probing:
        time.sleep(4)
        action()
        time.sleep(4)
        probing.stop()
    objects.remove(api, probes)
    return list(samples.read(file))


def lost(seen: list[Sample], only: str = "") -> list[str]:
    """Requests that failed; `only`: of that probe."""
    assert len(seen) > 30, "nothing was measured"
    began = min(sample.intended for sample in seen)
    bad = [sample for sample in seen if not sample.ok and only in ("", sample.probe)]
    return [f"{s.intended - began:.2f} s {s.probe}: {s.error} {s.detail or ''}" for s in bad]


def test_standby_of_the_vip_holder_and_its_return(standing: Standing, tmp_path: Path):
    """Twice: the second holder has been told of the first one, and the third of both."""
    fault = named("standby")
    for _ in range(2):
        was = standing.vip_holder()
        target = [standing.fleet[was]]

        def there_and_back(target: list[Host] = target) -> None:
            fault.inject(target)
            time.sleep(2)
            fault.heal(target)

        try:
            assert lost(probed(standing, tmp_path, there_and_back)) == []
        finally:
            # As a drill does, which does not know where an earlier one was.
            fault.heal([*standing.fleet.values()])
        assert standing.vip_holder() != was, "it was moved, and is not moved back"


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
def test_a_rolling_restart(standing: Standing, tmp_path: Path, services: str, unit: str):
    rolled(standing, tmp_path, standing.changed(tmp_path, services=services), unit)


def test_a_rolling_restart_of_every_daemon_that_asks_the_database(standing: Standing, tmp_path: Path):
    file = standing.changed(tmp_path, ("\nhosts:\n", "\ntimers: {database_read: 29}\n\nhosts:\n"))
    apis = "keystone", "glance-api", "placement-api", "cinder-api", "neutron-api", "nova-api"
    others = "cinder-scheduler", "cinder-volume", "neutron-workers", "nova-conductor", "nova-scheduler"
    rolled(standing, tmp_path, file, *(f"{name}.service" for name in (*apis, *others)))


def rolled(standing: Standing, folder: Path, file: Path, *units: str) -> None:
    """Applied, that cloud file restarts these units on each controller, and no request is lost."""

    def runs() -> set[str]:
        show = ("systemctl", "show", "--value", "--property=InvocationID", *units)
        return {run for host in ("c1", "c2", "c3") for run in standing.on(host, *show).split()}

    before = runs()
    assert len(before) == 3 * len(units)
    try:
        assert lost(probed(standing, folder, lambda: standing.nines("apply", file=file, timeout=1200))) == []
        assert not before & runs(), "each of them was restarted"
    finally:
        standing.nines("apply", timeout=1200)


def test_a_reload_of_the_load_balancer(standing: Standing, tmp_path: Path):
    host = standing.vip_holder()
    reload = ("systemctl", "reload", "haproxy.service", "haproxy-local.service")
    assert lost(probed(standing, tmp_path, lambda: standing.on(host, *reload))) == []
