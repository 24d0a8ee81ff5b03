"""All Ceph monitors lose their stores, and `nines restore --ceph-monitors` rebuilds them. The tests run in order."""

import json
from ipaddress import IPv4Address

import pytest
from kills import kill_at
from running_lab import error_codes, wait_until

from fournines.clients.demo.ask import ask

pytestmark = [pytest.mark.lab, pytest.mark.usefixtures("populated"), pytest.mark.timeout(3600)]

REBUILD = ("restore", "--ceph-monitors", "--yes")
MONITORS = ("s1", "s2", "s3")


def client_id(lab):
    script = "import rados\nwith rados.Rados(conffile='') as cluster: print(cluster.get_instance_id())"
    return int(lab.on("s1", "python3", "-c", script))


def test_monitors_with_a_quorum_are_not_rebuilt(lab):
    assert error_codes(lab.nines(*REBUILD, exits=(1,)).stderr) == {"RESTORE-CEPH-NOT-LOST"}


def test_the_data_survives_the_loss_of_all_stores(lab, populated):
    address, last_client = IPv4Address(lab.json("demo")["address"]), client_id(lab)
    wait_until(lambda: ask(address, timeout=60).counter is not None, "the guest to mount its disk", 300)
    before = ask(address, timeout=60)
    for host in MONITORS:
        lab.on(host, "sh", "-c", f"systemctl stop ceph-mon@{host} && rm -r /var/lib/ceph/mon/ceph-{host}")
    # As after a new installation, which keeps only the OSDs' disks.
    lab.on("s2", "sh", "-c", "systemctl stop 'ceph-osd@*' && rm -r /var/lib/ceph/osd/*")
    for host in ("s1", "s3"):
        lab.on(host, "systemctl", "start", "--no-block", f"ceph-mon@{host}")
    wait_until(lambda: "no other monitor" in "".join(lab.unit_log("s1", "ceph-mon@s1")), "the monitor's refusal")
    assert "nines restore --ceph-monitors" in " ".join(lab.nines("apply", exits=range(1, 8)).stderr.split())
    assert not [host for host in MONITORS if f"ceph-{host}" in lab.on(host, "ls", "/var/lib/ceph/mon")]

    kill_at(lab, "building the store", *REBUILD)
    done = lab.json(*REBUILD, timeout=2400)

    assert (done["rebuilt"]["empty"], done["converged"]) == ([], True)
    assert client_id(lab) > last_client + 10**9
    lab.wait_healthy()
    wait_until(lambda: ask(address, timeout=300).counter is not None, "the guest to mount its disk", 300)
    after = ask(address, timeout=60)
    assert after.boot_id != before.boot_id
    assert after.counter >= before.counter
    differences = lab.json("demo", "--audit", exits=(0, 1))["differences"]
    assert {each["resource"] for each in differences} <= {"guest/paused"}, differences
    assert json.loads(lab.nines("plan", "--json").stdout)["empty"]
