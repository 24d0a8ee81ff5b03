"""The CI gate: from bare Debian hosts to a cloud with a guest, which is then changed, maintained and drilled.

The cloud is operated only through the command line. Each test depends on the previous one.
"""

import json
import re
import subprocess
from ipaddress import IPv4Address
from pathlib import Path

import pytest
from bare_hosts import DISK
from bare_site import RACK
from drill_support import TOO_SLOW, failed_audits
from everyday_support import assert_access_rules_are_enforced, assert_the_demo_guest_resolves_names
from probe_support import failed_requests, probe_during
from running_lab import NINES, error_codes, status_lines, wait_until
from shared_install import shared_install

from fournines.clients.demo.ask import ask
from fournines.errors import HostError
from fournines.state.host_keys import HostKeys

pytestmark = [pytest.mark.lab, pytest.mark.timeout(3600)]

CONTROLLERS = ("c1", "c2", "c3")
HOSTS = (*CONTROLLERS, "g1", "g2")
AUDITS = {
    "acknowledged-blocks",
    "acknowledged-objects",
    "acknowledged-writes",
    "guests-agree",
    "no-orphans",
    "one-active-router",
    "one-primary-component",
    "one-process-a-guest",
    "one-vip-holder",
    "quorum-queues-whole",
    "tables-equal",
    "recovered",
    "round-trips",
}


def recovery_key_file():
    return RACK.state.folder / "recovery.key"


def packages(site, host):
    return site.on(host, "dpkg-query", "--show").splitlines()


def guest(site):
    """The guest's host and status, once the guest has mounted its disk."""
    found = site.json("demo", timeout=1800)
    address = IPv4Address(found["address"])
    wait_until(lambda: ask(address, timeout=60).counter is not None, "the guest to mount its disk", 300)
    return found["host"], ask(address, timeout=60)


def daemon_logs(site, failures):
    """The last warnings of each `DAEMON on HOST` in the failures. CI keeps only the output, not the hosts."""
    named = sorted({*re.findall(rf"([\w-]+) on ({'|'.join(HOSTS)})\b", " ".join(failures))})
    journals = (site.on(host, "journalctl", f"--unit={daemon}", "--since=-20min", "-ocat") for daemon, host in named)
    noise = re.compile("   | INFO ")  # a traceback's frames, and routine lines such as an agent's polling
    lines = [line[:400] for journal in journals for line in journal.splitlines() if not noise.search(line)]
    return "\n".join([*failures, *lines[-40:]])


def run_drill(site, *args):
    """Run a drill, assert that all audits ran and passed, and return the report.

    Outage durations depend on this machine's speed, and are not checked. Audits are valid even if the prober was late
    (exit 7). If late baseline requests prevented the fault, the drill is repeated at a lower rate.
    """
    for speed in ("0.1", "0.1", "0.05", "0.05"):
        done = site.nines("drill", *args, "--speed", speed, "--yes", "--json", timeout=3000, exits=(0, 1, 7))
        if done.stdout or not TOO_SLOW.search(done.stderr):
            break
    assert done.stdout, done.stderr
    report = json.loads(done.stdout)
    assert failed_audits(report) == [], daemon_logs(site, failed_audits(report))
    assert {audit["name"] for audit in report["audits"]} >= AUDITS
    assert report["fidelity"] == "container"
    return report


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
    with shared_install(RACK, {"c3": ("c1", "c2"), "g1": ("g2",)}):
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
    for machine, words in (("a", ("latest", "--dry-run")), ("b", ("--vault",))):
        monkeypatch.setenv("NINES_STATE", str(tmp_path / machine))
        site.trust()
        site.nines("restore", *words, "--key", str(recovery_key_file()))
        assert site.state.vault().password("admin") == password


def test_verify_resizes_a_guest(site):
    trips = {trip["service"]: trip for trip in site.json("verify", "--within", "900", timeout=1800)["verified"]}
    # The scheduler prefers the emptier host, which may be the guest's own. The commands must work between hosts too.
    assert "resized" in trips["nova-compute"]["detail"]
    as_nova = ("setpriv", "--reuid=nova", "--regid=nova", "--clear-groups")
    for command in ("mkdir -p", "rm -rf"):
        site.on("g1", *as_nova, "ssh", site.cloud.host("g2").management, f"{command} /var/lib/nova/instances/test")


def test_access_rules_are_enforced_by_every_api(site):
    assert_access_rules_are_enforced(site)


def test_the_guest_resolves_names(site):
    assert_the_demo_guest_resolves_names(site)


@pytest.mark.parametrize("fault", ["dead", "hung"])
def test_an_rpc_consumer_leaves_a_silent_broker(site, fault):
    brokers = {host.management for host in site.cloud.having("control")}
    program = (Path(__file__).parents[1] / "support/silent_broker.py").read_text()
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


def test_power_loss_and_reboot_of_the_vip_holder(site):
    (holder,) = run_drill(site, "power-loss", "--target", "vip")["hosts"]
    assert site.wait_healthy(900)["vip"]["holders"] != [holder]
    assert site.json("plan")["changes"] == [], "the reboot caused drift"
