"""A cloud whose certificates last minutes keeps serving by itself, while a controller is dead."""

from __future__ import annotations

import json
import os
import time
from pathlib import Path

import pytest
from probe_support import BESIDE_GUARD, failed_requests, probe_during
from running_lab import RunningLab, wait_until

from fournines.deploy import stages
from fournines.deploy.apply import apply
from fournines.deploy.gather import gather
from fournines.deploy.inspect import inspect
from fournines.deploy.lock import cloud_lock
from fournines.drills.faults import named
from fournines.events import silent
from fournines.ops import certs
from fournines.services import Certificate, service_as
from fournines.services.protocols import Networked

pytestmark = [
    pytest.mark.lab,
    pytest.mark.timeout(1800),
    pytest.mark.skipif(os.geteuid() != 0, reason="a lab needs root: namespaces, mounts and cgroups"),
]

LIFE_S = 360
"""A third of it must hold a run of the hosts' timer."""
DAY = 86400
DAEMONS = ("mariadb", "rabbitmq-server", "etcd", "haproxy", "haproxy-local", "libvirtd")


def renewed_certificates(lab: RunningLab) -> dict[str, Certificate]:
    cloud = lab.cloud
    return {
        one.name: one
        for name, placement in cloud.services.items()
        for host in placement.hosts
        for one in service_as(cloud, name, Networked).certificates(cloud, host)
        if one.renewed
    }


def deploy_short_certificates(lab: RunningLab) -> float:
    """Two of `LIFE_S`, and then ordinary ones, which the hosts reach even if this process is killed.

    Returns when the last of the first ones expires.
    """
    cloud = lab.cloud
    vault = lab.state.vault()
    wanted = renewed_certificates(lab)
    ends = []
    with cloud_lock(cloud, lab.state, lab.fleet, "certs rotate"):
        vault.forget_certificates(wanted)
        for name, one in wanted.items():
            vault.certificate(name, one.addresses, LIFE_S / DAY, node=one.node)
            ends.append(vault.series(name, [LIFE_S / DAY], node=one.node)[0]["until"])
        apply(stages.renewal(cloud, vault, lab.fleet), lab.fleet, silent, lab.state.journal)
    return max(ends)


def served_until(lab: RunningLab, hosts: list[str]) -> dict[tuple[str, str], float]:
    """(host, certificate) -> the expiry that a new connection sees; 0 if that fails verification."""
    views = inspect(lab.cloud, lab.fleet, hosts)
    assert all(view.reachable for view in views.values())
    return {
        (host, name): json.loads(check.seen)["not_after"] if check.ok else 0
        for host, view in views.items()
        for name, check in view.certificates.items()
    }


def invocations(lab: RunningLab, hosts: list[str]) -> list[str]:
    return [lab.on(host, "systemctl", "show", "--value", "-p", "InvocationID", *DAEMONS) for host in hosts]


def sleep_until(moment: float) -> None:
    time.sleep(max(0, moment - time.time()))


def test_certificates_of_minutes_are_renewed_while_a_controller_is_dead(built_lab: RunningLab, tmp_path: Path):
    lab = built_lab
    # The database's preferred writer, which a proxy takes for alive after a reload.
    dead = lab.cloud.having("control")[0].name
    alive = [name for name in lab.fleet if name != dead]
    fault = named("power-loss")
    started = invocations(lab, alive)
    try:
        expiry = deploy_short_certificates(lab)
        first = served_until(lab, alive)
        assert len(first) >= 10
        assert all(expiry - 30 < each <= expiry for each in first.values()), first
        try:
            fault.inject([lab.fleet[dead]])
            # The failover has its own tests. Probe from before the first renewal until after the first expiry.
            sleep_until(expiry - LIFE_S / 3 - 20)
            seen = probe_during(lab, tmp_path, lambda: sleep_until(expiry + 15), dead=dead, **BESIDE_GUARD)
            second = served_until(lab, alive)
            assert lab.power(dead).power() == "off"
        finally:
            # It has been off past the expiry of all its certificates.
            fault.heal([lab.fleet[dead]])
        assert second.keys() == first.keys()
        assert all(expiry < each < expiry + LIFE_S for each in second.values()), second
        assert failed_requests(seen) == []

        def recovered() -> bool:
            views = lab.views()
            healthy = all(view.healthy for view in views.values())
            return healthy and not certs.check(lab.cloud, lab.state.vault(), views)[1]

        sleep_until(expiry + LIFE_S / 3 + 80)
        wait_until(recovered, f"{dead} to rejoin, and ordinary certificates everywhere", timeout=240, interval=15)
        assert invocations(lab, alive) == started, "no daemon restarts"
        states = gather(stages.renewal(lab.cloud, lab.state.vault(), lab.fleet), lab.fleet)
        assert [change for state in states.values() for change in state.changes] == [], "a renewal is no drift"
    except BaseException:
        lab.nines("certs", "rotate", timeout=1200, exits=(0, 1))
        raise
