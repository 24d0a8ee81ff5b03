"""How Pacemaker keeps an eye on fence devices."""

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
def test_those_of_many_hosts_are_asked_more_rarely(computes: int, seconds: int) -> None:
    cloud = load("lab")
    members = cloud.services["pacemaker"].hosts
    others = tuple(replace(cloud.host("g1"), name=f"g{number}") for number in range(computes))
    asked = {
        operation.get("interval")
        for operation in configuration(cloud, members, "off", others=others).iter("op")
        if (operation.get("id") or "").startswith("fence-") and operation.get("name") == "monitor"
    }
    assert asked == {f"{seconds}s"}, "12 s apart, so that controllers spend the same on it however many there are"


def test_a_controller_that_boots_for_longer_than_the_others_after_a_blackout_is_left_alone() -> None:
    """As far as Pacemaker knows it may run anything, and by default it is fenced for that."""
    cloud = load("lab")
    options = {
        option.get("name"): option.get("value")
        for option in configuration(cloud, cloud.services["pacemaker"].hosts, "off").iterfind("crm_config//nvpair")
    }
    assert options["stonith-enabled"] == "true"
    assert options["startup-fencing"] == "false"


def test_the_script_that_tells_a_bmcs_password_tells_any(vault: Vault, monkeypatch: pytest.MonkeyPatch) -> None:
    """`echo` of Debian's shell ends at a backslash and a c."""

    def password(bmc: Bmc, vault: Vault) -> str:
        return "it's\\cold $(id) %"

    monkeypatch.setattr(pacemaker, "bmc_password", password)
    cloud = load("lab")
    files = catalogue()["pacemaker"].resources(cloud, cloud.host("c1"), vault)
    script = next(each.content for each in files if isinstance(each, File) and each.path.endswith("/bmc-c2"))
    said = subprocess.run(["sh", "-c", script], capture_output=True, text=True, check=True).stdout
    assert said == "it's\\cold $(id) %\n"


def test_without_a_bmcs_password_an_apply_says_which_file_is_missing(vault: Vault) -> None:
    bmc = Bmc("192.0.2.1", 443, "/redfish/v1/Systems/1", "admin", "/nonexistent/password")
    with pytest.raises(NinesError, match=r"the BMC 192.0.2.1: .*/nonexistent/password") as caught:
        pacemaker.bmc_password(bmc, vault)
    assert "bmc.password_file" in caught.value.remedy


def test_a_bmc_with_the_certificate_of_its_factory_is_asked_all_the_same() -> None:
    cloud = load("lab")
    asked = cloud.host("g1")
    assert asked.bmc
    others = (asked, replace(asked, name="g9", bmc=replace(asked.bmc, verify=False)))
    insecure = {
        device.get("id")
        for device in configuration(cloud, cloud.services["pacemaker"].hosts, "off", others=others).iter("primitive")
        if any(each.get("name") == "ssl_insecure" and each.get("value") == "1" for each in device.iter("nvpair"))
    }
    assert insecure == {"fence-g9"}


def test_what_an_agent_says_of_itself_is_remembered_and_all_else_goes_to_it(tmp_path: Path) -> None:
    """Pacemaker's fencer waits for it, and was killed for its silence where that took long."""
    agent, known, program = tmp_path / "fence_redfish", tmp_path / "known.xml", tmp_path / "fence_bmc"
    text = on_host("fence_bmc.sh").replace("/usr/sbin/fence_redfish", str(agent))
    checked = tmp_path / "fence_checked.py"
    checked.write_text("import os, sys; os.execv(sys.argv[1], sys.argv[1:])")
    text = text.replace("/usr/local/lib/fournines/fence_checked.py", str(checked))
    program.write_text(text.replace("/var/lib/fournines/fence_redfish.xml", str(known)))

    def ask(*words: str, said: str = "") -> tuple[int, str]:
        done = subprocess.run(["sh", program, *words], input=said, capture_output=True, text=True, check=False)
        return done.returncode, done.stdout

    def release(version: str, ends: int) -> None:
        agent.write_text(f'#!/bin/sh\necho "{version}: $*"\n[ $# -gt 0 ] || cat\nexit {ends}\n')
        agent.chmod(0o755)

    release("one", ends=2)
    metadata = "agent=fence_bmc\naction=metadata\n"
    assert ask(said=metadata) == (2, f"one: \n{metadata}"), "nothing is remembered yet"
    known.write_text("<old/>")
    assert ask(said=metadata) == (0, "<old/>")
    assert ask(said="action=off\nplug=c1\n") == (2, "one: \naction=off\nplug=c1\n")
    assert ask(said="action=monitor\nplug=c1\n") == (2, "one: \naction=monitor\nplug=c1\n")
    assert ask("-o", "status") == (2, "one: -o status\n")
    ask("remember")
    assert known.read_text() == "<old/>", "an agent that fails says nothing worth remembering"
    release("two", ends=0)
    ask("remember")
    assert known.read_text() == "two: -o metadata\n"
    release("three", ends=0)
    os.utime(agent, (1, 1))
    ask("remember")
    assert known.read_text() == "two: -o metadata\n", "asked again only when it is newer"
