"""Maintenance, a restore and an update in a cloud with two cells."""

import subprocess

import pytest
from cells_support import active_on, guest
from repack import SUFFIX
from running_lab import SUPPORT, RunningLab, error_codes

pytestmark = [pytest.mark.lab, pytest.mark.timeout(2400)]


@pytest.fixture
def key(built_lab):
    path = built_lab.state.folder / "backup.key"
    if not path.exists():
        subprocess.run(["age-keygen", "-o", path], check=True, capture_output=True)
    path.with_suffix(".pub").write_bytes(subprocess.check_output(["age-keygen", "-y", path]))
    return path


def test_a_cell_controller_in_maintenance_keeps_its_peers_in_service(lab):
    lab.nines("maintain", "k1")
    try:
        assert error_codes(lab.nines("maintain", "k2", exits=(1,)).stderr) == {"MAINTAIN-IN-PROGRESS"}
    finally:
        lab.nines("maintain", "k1", "--done")


def test_an_update_drains_a_cell_controller_and_restarts_its_database(lab):
    database = lab.main_pid("k1", "mariadb.service")
    lab.on("k1", "python3", "-", "mariadb-server", stdin=(SUPPORT / "repack.py").read_text())
    lab.nines("update", "k1", timeout=1800)
    assert lab.on("k1", "dpkg-query", "-Wf", "${Version}", "mariadb-server").endswith(SUFFIX)
    assert lab.main_pid("k1", "mariadb.service") != database
    assert lab.wait_healthy()["maintenance"] == {}


def test_the_sole_controller_is_rebooted_once_its_outage_is_confirmed(lab):
    boot = lab.on("c1", "cat", "/proc/sys/kernel/random/boot_id")
    lab.on("c1", "python3", "-", "libcap2", stdin=(SUPPORT / "repack.py").read_text())
    assert error_codes(lab.nines("update", "c1", exits=(1,)).stderr) == {"UPDATE-OUTAGE-UNCONFIRMED"}
    assert not lab.on("c1", "dpkg-query", "-Wf", "${Version}", "libcap2").endswith(SUFFIX)
    lab.nines("update", "c1", "--allow-outage", "c1", timeout=1800)
    assert lab.on("c1", "dpkg-query", "-Wf", "${Version}", "libcap2").endswith(SUFFIX)
    assert lab.on("c1", "cat", "/proc/sys/kernel/random/boot_id") != boot
    assert lab.wait_healthy()["maintenance"] == {}


def test_a_restore_repairs_a_cell_and_finds_a_guest_that_maintenance_has_moved(lab, sdk, key, tmp_path):
    if "backup" not in lab.cloud.services:
        backups = f"  backup: {{recipients_file: {key.with_suffix('.pub')}}}\n"
        lab = RunningLab(lab.edited_file(tmp_path, services=backups))
        lab.nines("apply", timeout=1500)
    with guest(sdk, "g3") as server:
        active_on(sdk, server, {"g3"})
        archive = lab.json("backup", "--verify")["name"]
        lab.nines("maintain", "g3")
        active_on(sdk, server, {"g4"})
        lab.on("k1", "mariadb", "-e", "DROP TABLE nova.instance_extra")
        restored = lab.json("restore", archive, "--key", str(key), "--yes", timeout=1800)
        assert {"guest": server, "host": "g4", "started": False} in restored["corrections"]
        assert restored["differences"] == []
        active_on(sdk, server, {"g4"})
        (provider,) = sdk.placement.get(f"/allocations/{server}").json()["allocations"]
        assert sdk.placement.get_resource_provider(provider).name == "g4"
