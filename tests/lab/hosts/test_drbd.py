"""`disk: drbd` on two QEMU guests: Corosync, Pacemaker with fencing, DRBD and MariaDB. The tests run in order."""

import json
import threading
import time
from contextlib import contextmanager, suppress

import pytest
from qemu_pair import booted
from running_lab import wait_until

from fournines.drills.audits.disk_mounted_once import judge
from fournines.errors import HostError
from fournines.hosts import run
from fournines.services import catalogue
from fournines.services.failover.disk import disk_of

pytestmark = [pytest.mark.lab, pytest.mark.timeout(1800)]

HOSTS = ("c1", "c2")
CUT = (
    "nft 'add table inet cut; add chain inet cut in { type filter hook input priority -300; }; add rule inet cut in %s'"
)
REPLICATION = "meta l4proto tcp ip saddr 10.82.0.0/24 ct original proto-dst 7788 drop"
# Prints each number once its row is committed.
WRITER = 'n=$1; while [ ! -e /run/stop ]; do n=$((n + 1)); mariadb -e "INSERT t.t VALUES ($n)" 2>&- && echo $n; done'


@pytest.fixture(scope="module")
def pair(lab_state, tmp_path_factory):
    with booted(tmp_path_factory.mktemp("drbd")) as found:
        for host in HOSTS:
            eventually(found, host, "echo up", "up")
        yield found


@pytest.fixture(autouse=True)
def _cluster_logs(pair):
    """Pacemaker's decisions and DRBD's state changes, for the report of a failure."""
    since = time.time()
    yield
    for host in HOSTS:
        with suppress(HostError):
            which = "_SYSTEMD_UNIT=pacemaker.service PRIORITY=3 PRIORITY=4 PRIORITY=5 + _TRANSPORT=kernel"
            print(pair.on(host, f"journalctl -q --since=@{since:.0f} {which} | grep -E 'pacemaker|drbd' | tail -n 300"))


def eventually(pair, host, script, expected, timeout=900):
    def holds():
        try:
            seen = pair.on(host, script)
        except HostError as error:
            seen = error.message
        print(time.strftime("%T"), host, script, "->", seen[-150:], flush=True)
        time.sleep(0 if seen == expected else 4)
        return seen == expected

    wait_until(holds, f"{script} to print {expected} on {host}", timeout)


def settled(pair):
    """Waits until both copies are up to date under Pacemaker. Returns (active host, backup host)."""
    for host in HOSTS:
        eventually(pair, host, "drbdadm dstate galera", "UpToDate/UpToDate")
        eventually(pair, host, "mariadb -NBe 'SELECT 1'", "1")
    eventually(pair, "c1", "cibadmin --query | grep -c drbd-fence-by || :", "0")
    pair.on("c1", "crm_resource --wait", timeout=600)
    active = pair.on("c1", "mariadb -NBe 'SELECT @@hostname'")
    return active, next(host for host in HOSTS if host != active)


def status_codes(pair):
    galera = catalogue()["galera"]
    commands = {host.name: galera.facts(pair.cloud, host) for host in pair.cloud.hosts}
    said = {
        name: json.loads(run(pair.fleet[name], it.argv, stdin=it.stdin, timeout=60)) for name, it in commands.items()
    }
    return [remark.code for remark in galera.status_lines(pair.cloud, {"galera": said})]


def rows(pair, host):
    return {int(each) for each in pair.on(host, "mariadb -NBe 'SELECT n FROM t.t'").split()}


@contextmanager
def writing(pair, host):
    """A client on that host inserts rows meanwhile. Every acknowledged one must exist afterwards."""
    first, acknowledged = max(rows(pair, host), default=0), []
    pair.on(host, "rm -f /run/stop")
    argv = ("sh", "-c", WRITER, "sh", str(first))
    thread = threading.Thread(target=lambda: acknowledged.extend(run(pair.fleet[host], argv, timeout=1500).split()))
    thread.start()
    try:
        wait_until(lambda: len(rows(pair, host)) > 0 and max(rows(pair, host)) > first + 5, "the first writes")
        yield
    finally:
        pair.on(host, "touch /run/stop")
        thread.join()
    print(f"{len(acknowledged)} rows acknowledged")
    assert len(acknowledged) > 5
    assert {*map(int, acknowledged)} <= rows(pair, host)


def peer_was(pair, host):
    """What the fence handler last found. Without a finding it suspends writes until its timeout."""
    return pair.on(host, "journalctl -qb -o cat -t crm-fence-peer.sh | grep -o 'peer is [a-z ]*' | tail -n 1")[8:]


def mounted_once(pair):
    periods = {host: json.loads(pair.on(host, f"cat {disk_of(pair.cloud, 'galera').log}")) for host in HOSTS}
    # A guest's clock comes from its emulated RTC, in whole seconds.
    outcome, detail = judge({host: [(start + 2, end) for start, end in own] for host, own in periods.items()}, 0)
    print(detail)
    return outcome == "ok"


def test_blank_disks_become_one_replicated_database(pair):
    pair.apply()
    active, backup = settled(pair)
    assert pair.on(active, "drbdadm role galera") == "Primary/Secondary"
    pair.on(backup, "mariadb -e 'CREATE DATABASE t; CREATE TABLE t.t (n INT PRIMARY KEY)'")
    assert status_codes(pair) == []
    assert not pair.apply().changed


def test_a_power_loss_of_the_primary_loses_no_row(pair):
    active, backup = settled(pair)
    with writing(pair, backup):
        pair.guests[active].power_off()
        eventually(pair, backup, "mariadb -NBe 'SELECT @@hostname'", backup)
    assert peer_was(pair, backup) == "fenced"
    # The fence has powered it on again.
    assert settled(pair) == (backup, active)
    assert mounted_once(pair)


def test_an_outdated_copy_is_not_promoted(pair):
    active, backup = settled(pair)
    with writing(pair, backup):
        pair.on(backup, CUT.replace("-300", "-100") % REPLICATION)
        eventually(pair, backup, "cibadmin --query | grep -c 'rsc_location.*drbd-fence-by' || :", "1")
        behind = len(rows(pair, backup))
        wait_until(lambda: len(rows(pair, backup)) > behind + 5, "writes that only the primary has")
        assert peer_was(pair, active) == "reachable"
        assert status_codes(pair) == ["DRBD-DEGRADED"]
        pacemaker = next(stage for stage in pair.stages() if stage.name == "pacemaker").steps[0].run
        run(pair.fleet[active], pacemaker.argv, stdin=pacemaker.stdin, timeout=120)
        pair.guests[active].mains_cut = True
        pair.guests[active].power_off()
        eventually(pair, backup, "stonith_admin --confirm " + active + "; crm_resource --wait; echo done", "done")
        assert pair.on(backup, "drbdadm role galera") == "Secondary/Unknown"
        pair.on(backup, "nft delete table inet cut")
        pair.guests[active].mains_cut = False
        pair.guests[active].start()
        settled(pair)
    assert mounted_once(pair)


def test_in_a_partition_the_primary_fences_its_peer(pair):
    active, backup = settled(pair)
    boots = {host: pair.on(host, "cat /proc/sys/kernel/random/boot_id") for host in HOSTS}
    with writing(pair, active):
        pair.on(backup, CUT % f"ip saddr 10.82.0.1{active[1]} drop")
        eventually(pair, backup, f"grep -c {boots[backup]} /proc/sys/kernel/random/boot_id || :", "0")
        assert settled(pair) == (active, backup)
    assert pair.on(active, "cat /proc/sys/kernel/random/boot_id") == boots[active]
    assert peer_was(pair, active) == "fenced"
    assert mounted_once(pair)


def test_a_forced_split_brain_is_reported_and_resolved_as_the_manual_says(pair):
    active, backup = settled(pair)
    pair.on(active, "crm_attribute --name maintenance-mode --update true; crm_resource --wait")
    pair.on(backup, "drbdadm disconnect galera; drbdadm disk-options --fencing=dont-care galera")
    pair.on(backup, "drbdadm primary --force galera; mount /dev/drbd1 /mnt; touch /mnt/diverged; sleep 5; umount /mnt")
    pair.on(active, "mariadb -e 'INSERT t.t VALUES (-1)'")
    pair.on(backup, "drbdadm secondary galera; drbdadm adjust galera")
    pair.on(active, "drbdadm adjust galera")
    eventually(pair, backup, "dmesg | grep -q 'Split-Brain detected but unresolved' && echo refused", "refused", 120)
    assert status_codes(pair) == ["DRBD-STANDALONE"]
    assert not mounted_once(pair)

    pair.on(backup, "drbdadm disconnect galera || true; drbdadm connect --discard-my-data galera")
    pair.on(active, "drbdadm adjust galera; crm_attribute --name maintenance-mode --delete")
    settled(pair)
    pair.on(active, f"crm_attribute --node {active} --name standby --update on")
    eventually(pair, backup, "mariadb -NBe 'SELECT @@hostname'", backup)
    assert -1 in rows(pair, backup)
    assert "diverged" not in pair.on(backup, "ls /srv/fournines/galera")
    pair.on(active, f"crm_attribute --node {active} --name standby --delete")


def test_a_replaced_disk_is_filled_from_its_peer(pair):
    active, backup = settled(pair)
    pair.on(active, "mariadb -e 'INSERT t.t VALUES (-2)'")
    before = rows(pair, active)
    pair.on(backup, "systemctl --no-block poweroff")
    wait_until(lambda: pair.guests[backup].power() == "off", "a clean shutdown", 300)
    pair.guests[backup].new_disk()
    pair.guests[backup].start()
    eventually(pair, backup, "systemctl is-active pacemaker", "active")
    pair.apply()
    settled(pair)
    pair.guests[active].power_off()
    eventually(pair, backup, "mariadb -NBe 'SELECT @@hostname'", backup)
    assert rows(pair, backup) == before
