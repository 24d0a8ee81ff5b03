"""The gate's cloud on bare hosts is used, changed and maintained, and loses a compute host."""

from pathlib import Path

import bare_site
import pytest
from bare_site import RACK
from everyday_support import assert_access_rules_are_enforced, assert_the_demo_guest_resolves_names
from gate_support import CONTROLLERS, DONORS, guest, recovery_key_file, run_drill
from probe_support import failed_requests, probe_during
from shared_install import shared_install

from fournines.errors import HostError

pytestmark = [pytest.mark.lab, pytest.mark.timeout(3600)]


@pytest.fixture(scope="module")
def site(lab_state, request):
    with bare_site.installed(request.config.getoption("--keep")) as found:
        if not recovery_key_file().exists():
            found.trust()
            with shared_install(RACK, DONORS):
                found.nines("up", "--recovery-key", str(recovery_key_file()), timeout=3500)
        guest(found)
        yield found


def test_verify_resizes_a_guest(site):
    trips = {trip["service"]: trip for trip in site.json("verify", "--within", "900", timeout=1800)["verified"]}
    # The scheduler prefers the emptier host, which may be the guest's own. The login must work between hosts too.
    assert "resized" in trips["nova-compute"]["detail"]
    ssh = ("setpriv", "--reuid=nova", "--regid=nova", "--clear-groups", "ssh", site.cloud.host("g2").management)
    site.on("g1", *ssh, "true")
    with pytest.raises(HostError, match="not allowed"):
        site.on("g1", *ssh, "mkdir -p /var/lib/nova/instances/test")


def test_access_rules_are_enforced_by_every_api(site):
    assert_access_rules_are_enforced(site)


def test_the_guest_resolves_names(site):
    assert_the_demo_guest_resolves_names(site)


@pytest.mark.parametrize("fault", ["dead", "hung"])
def test_an_rpc_consumer_leaves_a_silent_broker(site, fault):
    brokers = {host.management for host in site.cloud.having("control")}
    program = (Path(__file__).parents[2] / "support/silent_broker.py").read_text()
    first, second = site.on("c2", "python3", "-", fault, *brokers, stdin=program).split()
    assert second in brokers - {first}


def test_a_rolling_change_loses_no_request(site, tmp_path):
    site.file.write_text(site.edited_file(tmp_path, ("keystone: {", "keystone: {threads: 15, ")).read_text())
    applied = {}
    # No latency limit beyond HAProxy's own, which fails a request after 10 s in its queue or 60 s at a server.
    # With every API at Keystone's rate, slow cores have no time left for `apply`, which runs at a low priority.
    load = {"deadline_s": 75, "focus": "keystone", "speed": 0.05}
    seen = probe_during(site, tmp_path, lambda: applied.update(site.json("apply", timeout=1800)), **load)
    assert failed_requests(seen) == []
    # HAProxy is reloaded too: its connection limit for a server equals the server's threads.
    moves = (("haproxy.service", "reload"), ("keystone.service", "restart"))
    moved = sorted((move["host"], move["unit"], move["action"]) for move in applied["moved"])
    assert moved == [(host, *move) for host in CONTROLLERS for move in moves]


def test_maintenance_live_migrates_the_guest(site):
    host, before = guest(site)
    assert site.json("maintain", host, timeout=1800)["duties"] == ["compute"]
    now, after = guest(site)
    assert now != host
    assert after.boot_id == before.boot_id
    site.nines("maintain", host, "--done", timeout=1800)


def test_the_guest_is_evacuated_after_power_loss_of_its_host(site):
    host, before = guest(site)
    assert run_drill(site, "compute-power-loss")["hosts"] == [host]
    now, after = guest(site)
    assert now != host
    assert after.boot_id != before.boot_id
    assert after.counter >= before.counter, "the guest lost its disk"
