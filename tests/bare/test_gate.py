"""The CI gate: from bare Debian hosts to a cloud with a guest, which then loses a controller.

The cloud is operated only through the command line. Each test depends on the previous one.
"""

import json
import re
import subprocess

import pytest
from bare_hosts import DISK
from bare_site import RACK
from gate_support import DONORS, HOSTS, guest, recovery_key_file, run_drill
from running_lab import NINES, error_codes, status_lines
from shared_install import shared_install

from fournines.errors import HostError
from fournines.state.host_keys import HostKeys

pytestmark = [pytest.mark.lab, pytest.mark.timeout(3600)]


def packages(site, host):
    return site.on(host, "dpkg-query", "--show").splitlines()


def test_no_command_reaches_a_host_before_its_key_is_confirmed(site):
    keys = HostKeys(site.state.folder)
    keys.forget()
    assert error_codes(site.nines("plan", exits=(1,)).stderr) == {"HOST-KEY-UNCONFIRMED"}
    assert site.fleet["c1"].offered_key().verdict == "unknown"
    # An earlier release accepted c1's key. c2 has another one than it accepted.
    public = {name: (RACK.machine(name).folder / "upper/etc/ssh/ssh_host_ed25519_key.pub") for name in HOSTS}
    real = {name: " ".join(file.read_text().split()[:2]) for name, file in public.items()}
    addresses = [site.cloud.host(name).management for name in ("c1", "c2")]
    keys.accepted_file.parent.mkdir(exist_ok=True)
    keys.accepted_file.write_text("".join(f"{address} {real['c1']}\n" for address in addresses))
    assert site.fleet["c1"].offered_key().verdict == "known"
    assert list(site.json("trust", "--yes", exits=(1,))["left"]) == ["c2"]
    with pytest.raises(HostError) as caught:
        site.on("c2", "true")
    assert caught.value.code == "AGENT-HOST-KEY"
    site.nines("trust", "c2", "--yes")
    assert keys.pinned() == real
    keys.confirm({"g1": real["g2"]})
    assert site.fleet["g1"].offered_key().verdict == "changed"
    site.nines("trust", "g1", "--yes")


def test_plan_reports_all_problems_and_installs_nothing(site, tmp_path):
    before = packages(site, "c1")
    assert len(before) < 150
    (tmp_path / "password").write_text("wrong\n")
    file = site.edited_file(
        tmp_path,
        (DISK, "/dev/vdz"),
        (str(RACK.bmc_password_file), str(tmp_path / "password")),
        ("allow_emulation: true", "allow_emulation: false"),
        ("  g[1-2]:", "  x[1-2]:"),
    )
    site.trust(file)
    output = site.nines("plan", file=file, exits=(5,)).stderr
    for cause in ("/dev/vdz", "401", "KVM", "hostnamectl hostname x1"):
        assert cause in output
    assert error_codes(output) >= {"DEVICE-UNSUITABLE", "BMC-LOGIN-FAILED", "PREFLIGHT-BLOCKED", "PREFLIGHT-HOSTNAME"}
    assert packages(site, "c1") == before
    site.nines("check")


def test_up_converges_after_kill_during_package_installation(site):
    if not recovery_key_file().exists():
        assert error_codes(site.nines("up", exits=(1,)).stderr) == {"RECOVERY-KEY-MISSING"}
    argv = [NINES, "up", site.file, "--recovery-key", recovery_key_file()]
    with shared_install(RACK, DONORS):
        with subprocess.Popen(argv, stderr=subprocess.PIPE, text=True) as first:
            output = []
            for line in first.stderr:
                output.append(line)
                if re.search(r" c3 .* [1-9]\d+/\d+ unpacked", line):
                    break
            first.kill()
        assert first.returncode == -9, "".join(output)
        done = site.nines("up", "--json", timeout=3500)
    (RACK.state.folder / "up.log").write_text(done.stderr)
    up = json.loads(done.stdout)
    assert up["fidelity"] == "container"
    assert [trip["ok"] for trip in up["verified"]] == [True] * 9
    counts = [line for line in done.stderr.splitlines() if re.search(r"\d+/\d+ (unpacked|configured)", line)]
    assert counts
    assert max(map(len, counts)) <= 80
    for host in HOSTS:
        assert site.on(host, "dpkg", "--audit") == ""
        assert site.on(host, "find", "/usr/sbin", "-name", "policy-rc.d*") == ""


def test_the_guest_responds(site):
    host, status = guest(site)
    assert host in ("g1", "g2")
    assert status.disk_error == ""


def test_status_is_healthy_and_all_patches_match_the_installed_code(site):
    status = site.wait_healthy()
    assert status_lines(status, "PATCH-CODE-CHANGED") == []
    assert len(status_lines(status, "KVM-EMULATED")) == 2


def test_the_migrations_leave_the_same_collations_on_all_members(site):
    query = "SELECT table_schema, table_name, table_collation FROM information_schema.tables ORDER BY 1, 2"
    first, *others = (site.on(host.name, "mariadb", "-NBe", query) for host in site.cloud.having("control"))
    assert "cinder\tquota_usages" in first
    assert others == [first, first]


def test_a_second_apply_changes_nothing(site):
    applied = site.json("apply")
    assert (applied["changes"], applied["moved"], applied["steps"]) == ([], [], [])


def test_a_new_machine_verifies_the_first_backup_and_gets_the_vault(site, tmp_path, monkeypatch):
    password = site.state.vault().password("admin")
    key = str(recovery_key_file())
    for machine, words in (("a", ("latest", "--dry-run")), ("b", ("--vault",))):
        monkeypatch.setenv("NINES_STATE", str(tmp_path / machine))
        site.trust()
        site.nines("restore", *words, "--key", key)
        assert site.state.vault().password("admin") == password


def test_power_loss_and_reboot_of_the_vip_holder(site):
    (holder,) = run_drill(site, "power-loss", "--target", "vip")["hosts"]
    assert site.wait_healthy(900)["vip"]["holders"] != [holder]
    assert site.json("plan")["changes"] == [], "the reboot caused drift"
