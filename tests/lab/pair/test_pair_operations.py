"""The resource agents and the operator's verbs on clouds/pair.yaml."""

import json
import os
import time

import pytest
from pair_support import runs, writer
from running_lab import error_codes, wait_until

from fournines.programs import on_host
from fournines.services import services_in
from fournines.services.pacemaker import agents, managed

pytestmark = [
    pytest.mark.lab,
    pytest.mark.timeout(1800),
    pytest.mark.skipif(os.geteuid() != 0, reason="a lab needs root: namespaces, mounts and cgroups"),
]

NETWORK = ("n1", "n2")


def backup_host(lab):
    return {"c1": "c2", "c2": "c1"}[writer(lab)]


def daemons(lab, *without):
    cloud = lab.cloud
    return [
        unit
        for name in cloud.services
        if name not in without
        for unit in managed.daemons(cloud, services_in(cloud)[name])
    ]


def test_each_service_runs_as_its_strategy_says(lab):
    active, backup = runs(lab, writer(lab)), runs(lab, backup_host(lab))
    moving = {"mariadb", "galera-disk", "galera-address", "rabbitmq-server", "cinder-api", "cinder-volume"}
    assert all((name in active) != (name in backup) for name in moving)
    assert {"keystone", "glance-api", "nova-conductor", "neutron-api", "horizon"} <= active & backup
    assert "etcd" not in lab.cloud.services
    assert lab.on("s1", "sh", "-c", "ceph osd metadata | grep -c 'bluefs_dedicated_db\": \"1'").strip() == "3"
    assert lab.json("plan")["empty"]


def test_the_holder_of_the_vip_corrects_a_neighbour_that_learned_another_host(lab):
    """As after a partition, whose loser announced the VIP."""
    vip, wrong = lab.cloud.vip, "02:00:00:00:00:01"
    interface = lab.on("g1", "ip", "route", "get", vip).split()[2]
    lab.on("g1", "sysctl", f"net.ipv4.neigh.{interface}.base_reachable_time_ms=3600000")
    try:
        lab.on("g1", "ip", "neighbour", "replace", vip, "dev", interface, "lladdr", wrong, "nud", "reachable")
        wait_until(lambda: wrong not in lab.on("g1", "ip", "neighbour", "show", vip), "a gratuitous ARP")
    finally:
        lab.on("g1", "sysctl", f"net.ipv4.neigh.{interface}.base_reachable_time_ms=30000")


def test_new_routers_are_spread_over_both_network_hosts(lab, sdk):
    external = next(sdk.network.networks(is_router_external=True))
    routers = [sdk.network.create_router(external_gateway_info={"network_id": external.id}) for _ in range(5)]

    def active():
        return [
            set(json.loads(lab.on(host, "python3", "-", stdin=on_host("l3_facts.py")))["active"]) for host in NETWORK
        ]

    def even():
        time.sleep(3)
        one, other = active()
        return {each.id for each in routers} <= one ^ other and abs(len(one) - len(other)) <= 1

    try:
        wait_until(even, "the routers to be spread", 240)
        print("RESULT active routers:", [len(each) for each in active()])
        # The moved ones too are reachable.
        for router in routers:
            address = router.external_gateway_info["external_fixed_ips"][0]["ip_address"]
            lab.on("n1", "ping", "-c", "1", "-w", "60", address)
    finally:
        for router in routers:
            sdk.network.delete_router(router)


def test_the_deep_monitor_restarts_an_api_and_a_worker_that_hang(lab):
    host, units = backup_host(lab), ("glance-api", "nova-scheduler")
    before = {unit: lab.main_pid(host, unit) for unit in units}
    lab.on(host, "systemctl", "kill", "--signal=STOP", *units)
    for unit in units:
        wait_until(lambda it=unit: lab.main_pid(host, it) not in ("0", before[it]), f"a restart of {unit}", 400)
        assert any(f"{unit}.service does not serve" in line for line in lab.unit_log(host, "pacemaker"))
    lab.wait_healthy()


def test_nothing_is_restarted_while_the_database_and_the_broker_are_away(lab):
    def pids():
        units = daemons(lab, "galera", "rabbitmq")
        return [lab.on(host, "systemctl", "show", "--property=MainPID", *units) for host in ("c1", "c2")]

    before = pids()
    try:
        for name in ("galera", "rabbitmq"):
            lab.on("c1", "crm_resource", "-r", name, "--meta", "--set-parameter=target-role", "-v", "Stopped")
        lab.on("c1", "crm_resource", "--wait")
        # Three deep monitors, of which two in a row would be a failure.
        time.sleep(100)
        assert pids() == before
    finally:
        for name in ("galera", "rabbitmq"):
            lab.on("c1", "crm_resource", "-r", name, "--meta", "--delete-parameter=target-role")
    lab.wait_healthy()
    assert pids() == before


def test_a_changed_option_restarts_the_database_in_place(lab, tmp_path):
    active = writer(lab)
    changed = lab.edited_file(tmp_path, ("galera: {", "galera: {max_connections: 1234, "))
    lab.nines("apply", file=changed)
    assert lab.on("c1", "mariadb", "-NBe", "SELECT @@max_connections, @@hostname").split() == ["1234", active]
    assert [(each["host"], each["unit"]) for each in lab.json("apply")["moved"]] == [(active, "mariadb.service")]


def test_a_change_to_galera_is_refused(lab, tmp_path):
    changed = lab.edited_file(tmp_path, ("  galera: {", "  # {"))
    refused = lab.nines("apply", file=changed, exits=(1, 3, 5, 6))
    assert error_codes(refused.stderr) == {"PREFLIGHT-BLOCKED"}
    assert "whose data would not move" in " ".join(refused.stderr.split())


def test_maintenance_moves_everything_and_the_agents_pass_ocf_tester(lab, tmp_path):
    host, other = writer(lab), backup_host(lab)
    lab.nines("maintain", host, timeout=900)
    assert (runs(lab, host), writer(lab)) == (set(), other)
    lab.nines("agents", "--out", str(tmp_path))
    # In standby Pacemaker does not watch the units. The database and the broker would need their disks.
    # `nines agents` writes none for instance HA.
    for name in daemons(lab, "galera", "rabbitmq", "cinder", "instance-ha"):
        path = f"/usr/local/bin/ocf-{name}"
        lab.on(host, "sh", "-c", 'cat > "$0" && chmod +x "$0"', path, stdin=(tmp_path / name).read_text())
        assert f"{path} passed all tests" in lab.on(host, "ocf-tester", "-n", name, path)
    assert lab.on(host, f"{agents.FOLDER}/mariadb", "meta-data").startswith("<?xml")
    lab.nines("maintain", host, "--done", timeout=900)
    lab.wait_healthy()


def test_one_controller_serves_after_a_blackout_once_the_other_is_declared_lost(lab):
    dead, left = writer(lab), backup_host(lab)
    lab.on(dead, "mariadb", "-e", "CREATE OR REPLACE TABLE fournines.last (n INT) SELECT 7 n")
    for host in (dead, left):
        lab.fleet[host].cut_mains()
    lab.fleet[left].restore_mains()
    lab.power(left).power_on()
    wait_until(lambda: "Total votes" in lab.on(left, "sh", "-c", "corosync-quorumtool || :"), "Corosync", 300)
    assert "/srv/fournines" not in lab.on(left, "cat", "/proc/mounts")
    lab.nines("lost", dead, "--yes", timeout=900)
    assert lab.on(left, "mariadb", "-NBe", "SELECT n, @@hostname FROM fournines.last").split() == ["7", left]
    lab.nines("up", "--no-guest", timeout=1500)
