"""Drills of controllers: the outage that clients see, and that no acknowledged write is lost."""

from __future__ import annotations

import json
import os
import random
import signal
import subprocess
import time
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import pytest
from drill_support import conclusive_drill, failed_audits
from running_lab import NINES, RunningLab

from fournines.clients.prober.selection import probes_of
from fournines.clients.verify.run import apis

pytestmark = [
    pytest.mark.lab,
    pytest.mark.timeout(1800),
    pytest.mark.skipif(os.geteuid() != 0, reason="a lab needs root: namespaces, mounts and cgroups"),
]


def test_the_null_drill_sees_no_outage(lab: RunningLab):
    guests = lab.cloud.having("compute")
    if guests:
        lab.nines("demo")
    report = conclusive_drill(lab, "null")
    assert report["drill"] == "null"
    assert report["fidelity"] == "container"
    assert [probe["name"] for probe in report["probes"]] == [probe.name for probe in probes_of(lab.cloud)]
    probed = {probe["service"] for probe in report["probes"]}
    guest = {"neutron-l3"} if guests else set[str]()
    assert probed == {*apis(lab.cloud), "ceph-osd", *guest}, "every API, the disks and the guest must be probed"
    # On a saturated machine responses may be late: that is the noise that this drill measures for `scripts/bench`. No
    # response may be wrong, and no outage long.
    assert all(probe["requests"] > 0 and set(probe["kinds"]) <= {"deadline"} for probe in report["probes"])
    assert all(probe["outage"]["lower_s"] < 10 for probe in report["probes"])
    assert failed_audits(report) == []
    steps = [json.loads(line) for line in Path(report["results"], "cores.jsonl").read_text().splitlines()]
    assert {"c1/keystone", "s1/ceph-osd", "outside"} <= {name for step in steps for name in step["busy"]}


@pytest.mark.parametrize("fault", [("power-loss",), ("fence-device-dead", "--also", "power-loss")])
def test_power_loss_of_the_vip_holder_loses_no_acknowledged_write(lab: RunningLab, fault: tuple[str, ...]):
    """The VIP fails over without waiting for a fence, even if the BMC is dead too."""
    report = conclusive_drill(lab, *fault, "--target", "vip")
    assert report["drill"] == "+".join(each for each in fault if each != "--also")
    (holder,) = report["hosts"]
    probes = {probe["name"]: probe for probe in report["probes"]}
    for probe in probes.values():
        assert probe["outage"]["upper_s"] >= probe["outage"]["lower_s"] >= 0
        assert probe["outage"]["upper_s"] < 60
    # Not `write`: its deadline is longer than the whole failover.
    assert probes["token"]["errors"] > 0, "a power loss of the VIP's holder must cause errors"
    audits = {audit["name"] for audit in report["audits"]}
    assert audits >= {"one-vip-holder", "one-primary-component", "acknowledged-writes", "recovered", "round-trips"}
    assert failed_audits(report) == []
    now = lab.vip_holder()
    assert now != holder, "the VIP must not fail back"
    log = Path(report["results"], f"logs/{now}-corosync.log").read_text()
    assert "Members left" in log, "the evidence must include the daemons' logs"


def test_the_cloud_recovers_from_a_blackout_unattended(lab: RunningLab):
    """All controllers lose power and get it back. Every service recovers without `nines`."""
    before = lab.on("c1", "mariadb", "-N", "-B", stdin="SELECT count(*) FROM keystone.user")
    controllers = [lab.power(host.name) for host in lab.cloud.having("control")]
    with ThreadPoolExecutor(len(controllers)) as pool:
        for off in [pool.submit(controller.power_off) for controller in controllers]:
            off.result()
    assert lab.nines("status", exits=(1,)).returncode == 1
    # Power returns to all hosts at once, as after a real blackout.
    with ThreadPoolExecutor(len(controllers)) as pool:
        for returned in [pool.submit(controller.power_on) for controller in controllers]:
            returned.result()
    end = time.monotonic() + 600
    while (done := lab.nines("status", exits=(0, 1))).returncode and time.monotonic() < end:
        time.sleep(1)
    assert done.returncode == 0, done.stdout + done.stderr
    assert lab.on("c1", "mariadb", "-N", "-B", stdin="SELECT count(*) FROM keystone.user") == before


def test_up_converges_after_kill_at_any_moment(lab: RunningLab):
    """After `kill -9` at random points of a fresh build, `nines up` converges without manual steps."""
    seed = int(os.environ.get("NINES_SEED", time.time_ns() % 100_000))
    print(f"NINES_SEED={seed}")
    rng = random.Random(seed)
    lab.nines("down", "--yes")
    for point in range(10):
        if point == 5:
            lab.nines("down", "--yes")
        after = rng.uniform(0.3, 20)
        up = subprocess.Popen(
            [NINES, "up", "--cloud", str(lab.file)],
            stdin=subprocess.DEVNULL,
            stdout=subprocess.DEVNULL,
            stderr=subprocess.DEVNULL,
            start_new_session=True,
        )
        try:
            code = up.wait(timeout=after)
            assert code == 0, f"NINES_SEED={seed}: up exited with {code} before kill {point}"
        except subprocess.TimeoutExpired:
            os.kill(up.pid, signal.SIGKILL)
            up.wait()
    lab.nines("up", "--no-guest", timeout=1500)
    lab.wait_healthy()
    assert lab.json("plan")["changes"] == []
