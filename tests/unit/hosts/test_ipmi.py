"""IPMI against OpenIPMI's simulator, with the real ipmitool and fence_ipmilan."""

from __future__ import annotations

import os
import shutil
import socket
import subprocess
import time
from dataclasses import replace
from pathlib import Path

import ipmi_simulator
import pytest
from edited_cloud import edited

from fournines.deploy.preflight import bmc_checks
from fournines.errors import HostError
from fournines.hosts.fleet import fleet
from fournines.model.resources import File
from fournines.services import catalogue
from fournines.services.pacemaker import cib, ipmi
from fournines.state import State

PASSWORD = "pa$s'w;rd"
CHASSIS = """#!/bin/sh
cd "$(dirname "$0")"
case "$1 $2" in
"get power") echo "power:$(cat power)" ;;
"set power") echo "$3" >>switched; [ -e stuck ] || echo "$3" >power ;;
esac
"""

pytestmark = pytest.mark.needs("ipmitool", "ipmi_sim", "fence_ipmilan")


def installed(name: str) -> str:
    return shutil.which(name, path=f"{os.environ['PATH']}:/usr/sbin")


def script(path: Path, text: str) -> Path:
    path.write_text(text)
    path.chmod(0o755)
    return path


def switched(folder: Path) -> list[str]:
    return (folder / "switched").read_text().split()


@pytest.fixture
def simulator(tmp_path, monkeypatch):
    """Yields the process and its port. The ipmitool on the PATH records its arguments."""
    with socket.socket(type=socket.SOCK_DGRAM) as free:
        free.bind(("127.0.0.1", 0))
        port = free.getsockname()[1]
    for name, text in {"power": "1", "switched": "", "password": PASSWORD}.items():
        (tmp_path / name).write_text(f"{text}\n")
    (tmp_path / "bin").mkdir()
    script(tmp_path / "bin/ipmitool", f'#!/bin/sh\necho "$@" >>{tmp_path}/argv\nexec {installed("ipmitool")} "$@"\n')
    monkeypatch.setenv("PATH", f"{tmp_path}/bin:{os.environ['PATH']}")
    monkeypatch.setenv("NINES_STATE", str(tmp_path / "state"))
    argv = [installed("ipmi_sim"), *ipmi_simulator.configure(tmp_path, "127.0.0.1", port, PASSWORD, CHASSIS)]
    with subprocess.Popen(argv, cwd=tmp_path, stdin=subprocess.DEVNULL, stdout=subprocess.DEVNULL) as process:
        try:
            while f"0100007F:{port:04X}" not in Path("/proc/net/udp").read_text():
                assert process.poll() is None
                time.sleep(0.02)
            yield process, port
        finally:
            process.kill()


@pytest.fixture
def cloud(simulator, tmp_path):
    keys = f"address: 127.0.0.1, port: {simulator[1]}, username: fence, password_file: {tmp_path}/password"
    return edited(f"hosts.cmp1.bmc={{protocol: ipmi, {keys}}}")


@pytest.fixture
def host(cloud):
    return fleet(cloud, State(cloud.name))["cmp1"]


def code_of(call) -> str:
    with pytest.raises(HostError) as caught:
        call()
    assert PASSWORD not in caught.value.message
    return caught.value.code


def test_the_power_is_switched_once(host, tmp_path):
    bmc_checks({"cmp1": host})["cmp1"]()
    for switch, state in (
        (host.power_on, "on"),
        (host.power_off, "off"),
        (host.power_off, "off"),
        (host.power_on, "on"),
    ):
        switch()
        assert host.power() == state
    assert switched(tmp_path) == ["0", "1"]
    assert PASSWORD not in (tmp_path / "argv").read_text()


@pytest.mark.parametrize(
    ("changed", "code"),
    [
        ({"username": "nobody"}, "BMC-LOGIN-FAILED"),
        ({"cipher_suite": 17}, "BMC-REQUEST-FAILED"),
    ],
)
def test_a_refused_session_has_its_cause(host, changed, code):
    assert code_of(replace(host.bmc, bmc=replace(host.bmc.bmc, **changed)).check_privileges) == code


@pytest.mark.parametrize(
    "line",
    [
        "RAKP 2 message indicates an error : unauthorized role requested",
        "Set Session Privilege Level to OPERATOR failed",
    ],
)
def test_a_lesser_account_is_reported(host, tmp_path, line):
    """The simulator grants every account any level, so these lines of ipmitool are replayed."""
    last = "Error: Unable to establish IPMI v2 / RMCP+ session"
    script(tmp_path / "bin/ipmitool", f"#!/bin/sh\nprintf '%s\\n' '{line}' '{last}' >&2\nexit 1\n")
    assert code_of(host.bmc.check_privileges) == "BMC-PERMISSION-DENIED"


@pytest.mark.parametrize("password", ["wrong", "x" * 21])
def test_a_wrong_password_is_reported(host, tmp_path, password):
    (tmp_path / "password").write_text(password)
    assert code_of(host.power_off) == "BMC-LOGIN-FAILED"


def test_a_dead_bmc_is_never_taken_for_off(host, simulator):
    simulator[0].kill()
    assert code_of(host.power) == "BMC-UNREACHABLE"


def test_a_host_that_stays_on_is_reported(host, tmp_path):
    (tmp_path / "stuck").touch()
    assert code_of(lambda: host.bmc.power_off(bound=0)) == "BMC-POWER-TIMEOUT"


def test_a_missing_ipmitool_is_reported(host, monkeypatch, tmp_path):
    monkeypatch.setenv("PATH", str(tmp_path / "nothing"))
    assert code_of(host.power) == "BMC-IPMITOOL-MISSING"


@pytest.fixture
def fence(cloud, tmp_path):
    """Runs the device's agent as Pacemaker does."""
    for file in ipmi.resources(cloud):
        assert isinstance(file, File)
        text = file.content.replace("/usr/sbin/fence_ipmilan", installed("fence_ipmilan"))
        for folder in ("/usr/local/lib/fournines", "/var/lib/fournines"):
            text = text.replace(folder, str(tmp_path))
        script(tmp_path / Path(file.path).name, text)
    configuration = cib.configuration(cloud, cloud.services["pacemaker"].hosts, "off", others=(cloud.host("cmp1"),))
    device = configuration.find(".//primitive[@id='fence-cmp1']")
    options = {each.get("name"): each.get("value") for each in device.iter("nvpair")}
    options["password_script"] = script(tmp_path / "bmc-cmp1", f"#!/bin/sh\ncat {tmp_path}/password\n")

    def run(action: str, **changed: str) -> subprocess.CompletedProcess[str]:
        given = options | {"action": action, "nodename": "cmp1", "plug": "cmp1", "power_wait": "0"} | changed
        lines = "".join(f"{name}={value}\n" for name, value in given.items() if not name.startswith("pcmk_"))
        env = os.environ | {"PCMK_service": "pacemaker-fenced"}
        return subprocess.run([tmp_path / device.get("type")], input=lines, env=env, capture_output=True, text=True)

    run.options = options
    return run


def test_the_agent_fences_without_the_password_on_a_command_line(fence, tmp_path):
    for action, so_far in (("monitor", []), ("reboot", ["0", "1"]), ("off", ["0", "1", "0"])):
        done = fence(action)
        assert (done.returncode, switched(tmp_path)) == (0, so_far), done.stderr
    assert PASSWORD not in (tmp_path / "argv").read_text()


def test_the_agent_fails_unless_the_host_is_off(fence, tmp_path):
    (tmp_path / "stuck").touch()
    assert fence("off", power_timeout="2").returncode == 1
    assert switched(tmp_path) == ["0"]
    (tmp_path / "password").write_text("wrong")
    assert fence("monitor").returncode == 1


def test_the_agent_knows_every_parameter_and_caches_its_metadata(fence, cloud, tmp_path):
    metadata = fence("metadata").stdout
    subprocess.run([tmp_path / ipmi.FENCE_AGENT, "remember"], umask=0o027, check=True)
    cache = tmp_path / "fence_ipmilan.xml"
    assert (cache.read_text(), cache.stat().st_mode & 0o777) == (metadata, 0o644), "hacluster reads it"
    cache.write_text("cached")
    assert fence("metadata").stdout == "cached"
    assert [name for name in fence.options if f'<parameter name="{name}"' not in metadata] == ["pcmk_host_list"]
    assert "fence-agents-ipmilan" in catalogue()["pacemaker"].extra_packages(cloud)
    assert not catalogue()["pacemaker"].extra_packages(edited())
