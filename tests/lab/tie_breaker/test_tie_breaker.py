"""Two controllers with Galera, garbd and a quorum device on s3. Every API is active/backup."""

import os

import pytest
from drill_support import conclusive_drill, failed_audits
from pair_support import runs
from running_lab import wait_until

from fournines.services import services_in
from fournines.services.pacemaker import managed

pytestmark = [
    pytest.mark.lab,
    pytest.mark.timeout(1800),
    pytest.mark.skipif(os.geteuid() != 0, reason="a lab needs root: namespaces, mounts and cgroups"),
]


def drilled(lab, *words):
    report = conclusive_drill(lab, *words)
    # Either controller may be fenced, and no compute host can run the block probes instead. The suite `pair` has them.
    assert "block-write skipped: every host that could run it is a target" in report["notes"]
    assert failed_audits(report) == ["acknowledged-blocks: unknown, nothing to check: no block write was acknowledged"]
    assert not [note for note in report["notes"] if note.startswith("not served")]
    print("RESULT", words, {probe["name"]: probe["interruption"] for probe in report["probes"]}, report["notes"])
    return report


def test_both_clusters_have_three_votes_and_each_daemon_runs_once(lab):
    assert "Total votes: 3" in " ".join(lab.on("c1", "corosync-quorumtool").split())
    assert lab.on("c2", "mariadb", "-NBe", "SHOW STATUS LIKE 'wsrep_cluster_size'").split()[1] == "3"
    assert "TLS active: Yes (client certificate verified)" in " ".join(
        lab.on("s3", "corosync-qnetd-tool", "-lv").split()
    )
    cloud, one, other = lab.cloud, runs(lab, "c1"), runs(lab, "c2")
    units = {unit for name in cloud.services for unit in managed.daemons(cloud, services_in(cloud)[name])}
    assert {"keystone", "nova-conductor", "neutron-api", "heat-engine", "barbican-api"} <= units <= one ^ other
    assert lab.json("plan")["empty"]


def test_one_controller_continues_after_a_power_loss(lab):
    drilled(lab, "power-loss", "--target", "vip")


def test_a_controller_that_is_cut_off_accepts_no_write(lab):
    report = drilled(lab, "partition", "--target", "writer")
    assert "minority-accepts-nothing" in [audit["name"] for audit in report["audits"]]


def test_the_database_bootstraps_after_both_members_stopped(lab):
    for host in ("c2", "c1"):
        lab.on(host, "systemctl", "stop", "mariadb")
    wait_until(lambda: not lab.on("s3", "sh", "-c", "pgrep -x garbd || :"), "garbd to give up its component")
    for host in ("c1", "c2"):
        lab.on(host, "systemctl", "start", "--no-block", "mariadb")
    lab.wait_healthy()
