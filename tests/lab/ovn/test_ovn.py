"""clouds/ovn.yaml: its data plane, its databases, maintenance, and ten drills."""

import os
import time
from ipaddress import IPv4Address

import pytest
from drill_support import conclusive_drill, failed_audits
from guest_responses import Responses
from running_lab import wait_until

from fournines.clients.demo.ask import answer, ask
from fournines.clients.demo.find import find
from fournines.ops.facts import router_hosts
from fournines.services.ovn import common

pytestmark = [
    pytest.mark.lab,
    pytest.mark.timeout(1800),
    pytest.mark.skipif(os.geteuid() != 0, reason="a lab needs root: namespaces, mounts and cgroups"),
]


@pytest.fixture(scope="module")
def guest(built_lab):
    return find(built_lab.cloud, built_lab.state.vault())


def members_behind(guest, requests=16):
    """The guests that answer at the load balancer; None for a failed request."""
    found = set()
    for _ in range(requests):
        try:
            found.add(ask(IPv4Address(guest.balancer), timeout=5).uuid)
        except OSError:
            return {None}
    return found


def test_the_health_monitor_takes_a_dead_member_out(sdk, guest):
    first, second = members_behind(guest)
    sdk.compute.pause_server(first)
    try:
        wait_until(lambda: members_behind(guest) == {second}, "only the other member to answer")
    finally:
        sdk.compute.unpause_server(first)
    wait_until(lambda: members_behind(guest) == {first, second}, "both members to answer")


def test_recovery_ends_a_load_balancer_change_once_its_worker_is_dead(lab, sdk, guest):
    api = sdk.load_balancer
    (balancer,) = api.load_balancers()

    def signal(name, *units):
        for host in ("c1", "c2", "c3"):
            lab.on(host, "systemctl", "kill", f"--signal={name}", *units)

    def states():
        return [each.provisioning_status for each in (api.get_load_balancer(balancer), api.get_listener(listener))]

    # The API's thread then retries its status report for minutes.
    signal("STOP", "octavia-driver-agent")
    try:
        listener = api.create_listener(load_balancer_id=balancer.id, protocol="TCP", protocol_port=81)
        time.sleep(70)
        assert states() == ["PENDING_UPDATE", "PENDING_CREATE"]
    finally:
        signal("KILL", "octavia-api", "octavia-driver-agent")
    lab.wait_healthy()
    wait_until(lambda: states() == ["ACTIVE", "ERROR"], "recovery", 300)
    api.delete_listener(listener)
    wait_until(lambda: not api.find_listener(listener.id), "the listener's deletion")
    assert len(members_behind(guest)) == 2


def test_a_compute_host_can_change_only_its_own_chassis(built_lab):
    cloud = built_lab.cloud
    sbctl = (
        f"ovn-sbctl --db={common.remotes(cloud, common.CHASSIS_PORT)} {common.tls_arguments(cloud, common.CHASSIS_PEM)}"
    )
    script = f'{sbctl} --timeout=20 set Chassis "$0" external_ids:test=$$ 2>&1 && echo written; true'
    assert "written" in built_lab.on("g1", "sh", "-c", script, "g1-ovn")
    assert "permission error" in built_lab.on("g1", "sh", "-c", script, "g2-ovn")


def test_the_backend_cannot_be_changed(built_lab, tmp_path):
    file = built_lab.edited_file(tmp_path, ("backend: ovn", "backend: openvswitch"), ("  octavia: {}\n", ""))
    done = built_lab.nines("plan", file=file, exits=range(1, 8))
    assert "services.neutron.backend" in done.stdout + done.stderr


def test_maintenance_moves_the_routers(lab, guest):
    (active,) = router_hosts(lab.views(), lab.cloud)
    lab.nines("maintain", active)
    try:
        views = lab.views()
        assert router_hosts(views, lab.cloud) == sorted({"n1", "n2"} - {active})
        assert views["c1"].services["ovn-db"].facts["drained"] == [active]
        assert len(members_behind(guest)) == 2
    finally:
        lab.nines("maintain", active, "--done")


def test_maintenance_live_migrates_a_guest_with_its_addresses(lab, sdk, guest):
    source = sdk.compute.get_server(guest.server).compute_host
    boot, responses = ask(guest.address, timeout=30).boot_id, Responses(guest.address)
    try:
        with responses.recording():
            lab.nines("maintain", source)
            assert ask(guest.address, timeout=30).boot_id == boot
        assert sdk.compute.get_server(guest.server).compute_host != source
        wait_until(lambda: len(members_behind(guest)) == 2, "both members to answer")
    finally:
        lab.nines("maintain", source, "--done")
    # The drills need a member on each host.
    sdk.compute.live_migrate_server(guest.server, block_migration="auto")
    wait_until(lambda: sdk.compute.get_server(guest.server).compute_host == source, "the guest to move back")


DRILLS = [
    *[("network-node-power-loss",)] * 3,
    ("uplink-loss",),
    ("ovs-kill",),
    ("kill", "--target", "ovn-controller:g1"),
    ("kill", "--target", "ovn-nb:c1"),
    ("kill", "--target", "ovn-sb:c1"),
    ("compute-power-loss",),
    ("host-isolate", "--target", "c1"),
]


@pytest.mark.parametrize("drill", DRILLS, ids="_".join)
def test_no_audit_fails(built_lab, drill):
    report = conclusive_drill(built_lab, *drill, "--focus", "balancer-http")
    print(*(f"{probe['name']}: {probe['interruption']}" for probe in report["probes"]), sep="\n")
    assert "one-active-router" in {audit["name"] for audit in report["audits"]}
    assert failed_audits(report) == []


def wipe(lab, *hosts):
    for host in hosts:
        lab.on(host, "sh", "-c", "systemctl stop ovn-nb ovn-sb && rm /var/lib/ovn-db/*.db")


def test_the_first_member_rejoins_without_its_data(lab):
    cluster = ("ovsdb-tool", "db-cid", "/var/lib/ovn-db/nb.db")
    wipe(lab, "c1")
    lab.nines("apply")
    assert lab.on("c1", *cluster) == lab.on("c2", *cluster)
    status = lab.on("c1", "ovs-appctl", "-t", "/run/ovn-db/nb.ctl", "cluster/status", "OVN_Northbound")
    assert status.count(" at ssl:") == 3


def test_lost_databases_are_rebuilt_from_sql(lab, guest):
    wipe(lab, "c1", "c2", "c3")
    assert answer(guest.address, guest.server)
    lab.nines("apply", timeout=1500)
    wait_until(lambda: answer(guest.address, guest.server), "the guest to answer")
    wait_until(lambda: len(members_behind(guest)) == 2, "both members to answer")
