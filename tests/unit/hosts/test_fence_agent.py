"""`fence_bmc` with the options that Pacemaker gives it, against the mock BMC."""

from __future__ import annotations

import subprocess
import sys
from collections.abc import Generator
from dataclasses import dataclass, replace
from pathlib import Path

import pytest
from mock_bmc import DENIED, NOT_READY, MockBmc, serving

from fournines.cli.clouds import load
from fournines.programs import on_host
from fournines.services.pacemaker.cib import configuration, power_timeout

# A stand-in for fence_redfish of fence-agents 4.16: the same requests in the same order, and it ignores statuses too.
AGENT = """
import json, os, sys, time, requests
options = dict(line.strip().split("=", 1) for line in sys.stdin)
base = f"https://{options['ip']}:{options['ipport']}"
how = {"auth": (options["username"], os.popen(options["password_script"]).read().rstrip()), "verify": True}

def system():
    return requests.get(base + options["systems_uri"], headers={}, **how).json()

def switch(kind, wanted):
    target = system()["Actions"]["#ComputerSystem.Reset"]["target"]
    requests.post(base + target, data=json.dumps({"ResetType": kind}), headers={}, **how)
    while system()["PowerState"] != wanted:
        time.sleep(0.01)

try:
    if system()["PowerState"] != "Off" and options["action"] in ("off", "reboot"):
        switch("ForceOff", "Off")
    if options["action"] in ("on", "reboot"):
        switch("On", "On")
except Exception as error:
    sys.exit(f"Failed: {error}")
"""


@dataclass
class Device:
    bmc: MockBmc
    folder: Path

    def __call__(self, action: str, **changed: str) -> subprocess.CompletedProcess[str]:
        cloud = load("lab")
        target = replace(cloud.host("g1"), bmc=self.bmc.client().bmc)
        cib = configuration(cloud, cloud.services["pacemaker"].hosts, "reboot", others=(target,))
        options = {each.get("name"): each.get("value") for each in cib.iterfind(".//primitive[@id='fence-g1']//nvpair")}
        options |= {"password_script": "echo secret", "action": action, **changed}
        env = {
            "PATH": f"{Path(sys.executable).parent}:/usr/bin:/bin",
            "REQUESTS_CA_BUNDLE": str(self.bmc.vault.ca_file),
            "PCMK_service": "pacemaker-fenced",
        }
        given = "".join(f"{name}={value}\n" for name, value in options.items() if not str(name).startswith("pcmk_"))
        argv = ["sh", self.folder / "fence_bmc"]
        return subprocess.run(argv, input=given, env=env, capture_output=True, text=True, timeout=120, check=False)


@pytest.fixture
def fence(tmp_path: Path) -> Generator[Device]:
    (tmp_path / "fence_redfish").write_text(AGENT)
    checked = on_host("fence_checked.py")
    (tmp_path / "fence_checked.py").write_text(checked.replace("/run/", f"{tmp_path}/"))
    script = on_host("fence_bmc.sh").replace("/usr/sbin", str(tmp_path))
    (tmp_path / "fence_bmc").write_text(script.replace("/usr/local/lib/fournines", str(tmp_path)))
    with serving(tmp_path) as bmc:
        bmc.lag = 1
        yield Device(bmc, tmp_path)


@pytest.mark.parametrize(
    ("action", "resets", "state"),
    [("monitor", [], "On"), ("off", ["ForceOff"], "Off"), ("reboot", ["ForceOff", "On"], "On")],
)
def test_a_bmc_that_works(fence: Device, action: str, resets: list[str], state: str) -> None:
    done = fence(action)
    assert (done.returncode, fence.bmc.posts, fence.bmc.state) == (0, resets, state), done.stderr


@pytest.mark.parametrize("lists_accounts", [True, False])
def test_a_read_only_account_fails_the_monitor(fence: Device, lists_accounts: bool) -> None:
    fence.bmc.role, fence.bmc.lists_accounts = "ReadOnly", lists_accounts
    for _ in range(2):
        done = fence("monitor")
        assert done.returncode == 1
        assert ("ConfigureComponents" if lists_accounts else DENIED) in done.stderr
    assert fence.bmc.resets == []


def test_privileges_are_not_checked_by_every_monitor(fence: Device) -> None:
    fence.bmc.lists_accounts = False
    assert [fence("monitor").returncode for _ in range(2)] == [0, 0]
    assert len(fence.bmc.posts) == 1


@pytest.mark.parametrize("action", ["off", "reboot"])
def test_a_refused_fence_fails_at_once_with_the_reason(fence: Device, action: str) -> None:
    fence.bmc.role = "ReadOnly"
    done = fence(action)
    assert (done.returncode, fence.bmc.posts) == (1, ["ForceOff"])
    assert "HTTP 403" in done.stderr
    assert DENIED in done.stderr


def test_a_wrong_password_is_reported_but_not_logged(fence: Device) -> None:
    done = fence("monitor", password_script="echo guess")
    assert (done.returncode, fence.bmc.logins_refused) == (1, 1)
    assert "HTTP 401" in done.stderr
    assert "guess" not in done.stderr


def test_an_early_on_is_retried(fence: Device) -> None:
    fence.bmc.refusals, fence.bmc.failing_reads = {"On": [409]}, [200, 200, 503]
    done = fence("reboot", power_timeout="60")
    assert (done.returncode, fence.bmc.posts, fence.bmc.state) == (0, ["ForceOff", "On", "On"], "On"), done.stderr


@pytest.mark.parametrize(("action", "code"), [("reboot", 0), ("on", 1)])
def test_a_host_that_cannot_be_powered_on_again_is_still_fenced(fence: Device, action: str, code: int) -> None:
    fence.bmc.state, fence.bmc.refusals = "On" if action == "reboot" else "Off", {"On": [409] * 100}
    done = fence(action, power_timeout="2")
    assert (done.returncode, fence.bmc.state) == (code, "Off")
    assert NOT_READY in done.stderr


def test_a_reboot_fails_if_its_power_off_is_refused(fence: Device) -> None:
    fence.bmc.refusals = {"ForceOff": [409] * 100}
    assert fence("reboot", power_timeout="1").returncode == 1
    assert (fence.bmc.state, fence.bmc.resets) == ("On", [])


def test_a_concurrent_power_off_counts_as_fenced(fence: Device) -> None:
    fence.bmc.next_state, fence.bmc.delay, fence.bmc.refusals = "Off", 2, {"ForceOff": [400]}
    assert (fence("off").returncode, fence.bmc.posts) == (0, ["ForceOff"])


@pytest.mark.parametrize(("name", "seconds"), [("lab", 5), ("metal-example", 18)])
def test_the_agent_times_out_before_pacemaker_does(name: str, seconds: int) -> None:
    cloud = load(name)
    cib = configuration(cloud, cloud.services["pacemaker"].hosts, "reboot")
    devices = [
        {pair.get("name"): pair.get("value") for pair in each.iter("nvpair")}
        for each in cib.iterfind(".//primitive[@class='stonith']")
    ]
    assert {(each["disable_timeout"], each["power_timeout"]) for each in devices} == {("0", str(seconds))}
    assert 3 * power_timeout(cloud) < cloud.timers.fence_timeout
