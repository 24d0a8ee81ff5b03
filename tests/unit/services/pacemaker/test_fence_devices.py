"""Pacemaker's fence devices: their configuration, passwords and agent wrapper."""

from __future__ import annotations

import os
import subprocess
from dataclasses import replace
from pathlib import Path

import pytest

from fournines.cli.clouds import load
from fournines.errors import NinesError
from fournines.model.cloud import Bmc
from fournines.model.resources import File
from fournines.programs import on_host
from fournines.services import catalogue
from fournines.services.pacemaker import service as pacemaker
from fournines.services.pacemaker.cib import configuration
from fournines.state import Vault


@pytest.mark.parametrize(("computes", "seconds"), [(2, 60), (97, 1200)])
def test_monitor_interval_grows_with_the_number_of_hosts(computes: int, seconds: int) -> None:
    cloud = load("lab")
    members = cloud.services["pacemaker"].hosts
    others = tuple(replace(cloud.host("g1"), name=f"g{number}") for number in range(computes))
    intervals = {
        operation.get("interval")
        for operation in configuration(cloud, members, "off", others=others).iter("op")
        if (operation.get("id") or "").startswith("fence-") and operation.get("name") == "monitor"
    }
    assert intervals == {f"{seconds}s"}, "one monitor every 12 s, so the CPU cost is constant"


def test_slowly_booting_controller_is_not_fenced_after_a_blackout() -> None:
    """By default Pacemaker fences a node that it has not seen yet."""
    cloud = load("lab")
    options = {
        option.get("name"): option.get("value")
        for option in configuration(cloud, cloud.services["pacemaker"].hosts, "off").iterfind("crm_config//nvpair")
    }
    assert options["stonith-enabled"] == "true"
    assert options["startup-fencing"] == "false"


def test_password_script_preserves_special_characters(vault: Vault, monkeypatch: pytest.MonkeyPatch) -> None:
    """dash's `echo` would stop at a backslash followed by c."""

    def password(bmc: Bmc, vault: Vault) -> str:
        return "it's\\cold $(id) %"

    monkeypatch.setattr(pacemaker, "bmc_password", password)
    cloud = load("lab")
    files = catalogue()["pacemaker"].resources(cloud, cloud.host("c1"), vault)
    script = next(each.content for each in files if isinstance(each, File) and each.path.endswith("/bmc-c2"))
    output = subprocess.run(["sh", "-c", script], capture_output=True, text=True, check=True).stdout
    assert output == "it's\\cold $(id) %\n"


def test_missing_password_file_is_named(vault: Vault) -> None:
    bmc = Bmc("192.0.2.1", 443, "/redfish/v1/Systems/1", "admin", "/nonexistent/password")
    with pytest.raises(NinesError, match=r"192\.0\.2\.1.*/nonexistent/password") as caught:
        pacemaker.bmc_password(bmc, vault)
    assert caught.value.code == "PACEMAKER-BMC-PASSWORD"
    assert "bmc.password_file" in caught.value.remedy


def test_certificate_verification_is_disabled_per_bmc() -> None:
    cloud = load("lab")
    host = cloud.host("g1")
    assert host.bmc
    others = (host, replace(host, name="g9", bmc=replace(host.bmc, verify=False)))
    insecure = {
        device.get("id")
        for device in configuration(cloud, cloud.services["pacemaker"].hosts, "off", others=others).iter("primitive")
        if any(each.get("name") == "ssl_insecure" and each.get("value") == "1" for each in device.iter("nvpair"))
    }
    assert insecure == {"fence-g9"}


def test_wrapper_caches_metadata_and_passes_everything_else_to_the_agent(tmp_path: Path) -> None:
    """Pacemaker's fencer blocks on metadata, and is killed as unresponsive if that takes long."""
    agent, cache, program = tmp_path / "fence_redfish", tmp_path / "known.xml", tmp_path / "fence_bmc"
    text = on_host("fence_bmc.sh").replace("/usr/sbin/fence_redfish", str(agent))
    checked = tmp_path / "fence_checked.py"
    checked.write_text("import os, sys; os.execv(sys.argv[1], sys.argv[1:])")
    text = text.replace("/usr/local/lib/fournines/fence_checked.py", str(checked))
    program.write_text(text.replace("/var/lib/fournines/fence_redfish.xml", str(cache)))

    def run(*words: str, stdin: str = "") -> tuple[int, str]:
        done = subprocess.run(["sh", program, *words], input=stdin, capture_output=True, text=True, check=False)
        return done.returncode, done.stdout

    def install_agent(version: str, status: int) -> None:
        agent.write_text(f'#!/bin/sh\necho "{version}: $*"\n[ $# -gt 0 ] || cat\nexit {status}\n')
        agent.chmod(0o755)

    install_agent("one", status=2)
    metadata = "agent=fence_bmc\naction=metadata\n"
    assert run(stdin=metadata) == (2, f"one: \n{metadata}"), "nothing is cached yet"
    cache.write_text("<old/>")
    assert run(stdin=metadata) == (0, "<old/>")
    assert run(stdin="action=off\nplug=c1\n") == (2, "one: \naction=off\nplug=c1\n")
    assert run(stdin="action=monitor\nplug=c1\n") == (2, "one: \naction=monitor\nplug=c1\n")
    assert run("-o", "status") == (2, "one: -o status\n")
    run("remember")
    assert cache.read_text() == "<old/>", "the output of a failed agent is not cached"
    install_agent("two", status=0)
    run("remember")
    assert cache.read_text() == "two: -o metadata\n"
    install_agent("three", status=0)
    os.utime(agent, (1, 1))
    run("remember")
    assert cache.read_text() == "two: -o metadata\n", "refreshed only when the agent is newer"
