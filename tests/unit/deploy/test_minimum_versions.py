"""A vulnerable version of a package is never installed, and one that a host has is replaced."""

import shutil
import subprocess

import pytest
from deploy_support import words

from fournines.deploy.agent.machine import Refusal
from fournines.model.resources import File, MinimumVersion, Package, Unit
from fournines.services.supervision.onhost.debian_versions import older

OLD, FIXED = "2:27.0.0-3+deb13u3", "2:27.0.0-3+deb13u6"
SAFE = MinimumVersion(name="python3-keystone", version=FIXED, loaded_with="/module.py")
ASCENDING = [
    *("1.0~rc1", "1.0", "1.0-1~bpo13+1", "1.0-1", "1.0-1+b1", "1.0-1+deb13u2", "1.0-1+deb13u10", "1.0-2", "1.0a"),
    *("1.0+ds-1", "1.0.1", "1.0.1-a-1", "1.10", "31.0", "2:27.0.0-3", OLD, FIXED, "2:29.0.0~rc1-1"),
]


def act(host, action, units):
    host.here("units", units=[{**each.as_data(), "action": action} for each in units], timeout=10)


def test_versions_sort_as_for_dpkg():
    for position, one in enumerate(ASCENDING):
        assert [other for other in ASCENDING if older(other, one)] == ASCENDING[:position]
        if position and shutil.which("dpkg"):
            subprocess.run(["dpkg", "--compare-versions", ASCENDING[position - 1], "lt", one], check=True)


def test_a_new_host_refuses_a_vulnerable_source_before_it_installs_or_writes(inside):
    inside.put("/offered", f"python3-keystone {OLD}\n")
    resources = (SAFE, Package(name="keystone"), File(path="/keystone.conf", content="secret"))
    with pytest.raises(Refusal) as caught:
        inside.write(*resources)
    assert caught.value.code == "APT-VULNERABLE"
    assert OLD in str(caught.value)
    assert inside.calls() == ["apt-get update"]
    assert not inside.path("/keystone.conf").exists()
    inside.put("/offered", f"python3-keystone {FIXED}\n")
    assert words(inside.write(*resources)["did"]) == ["create package keystone", "create file /keystone.conf"]


@pytest.mark.parametrize(("offered", "code"), [("", "APT-VULNERABLE"), ("python3-keystone 2:29.0.0-1", "APT-SOURCES")])
def test_only_a_fix_of_the_same_release_is_installed(inside, offered, code):
    inside.put("/packages", f"python3-keystone {OLD}\n")
    inside.put("/offered", offered)
    with pytest.raises(Refusal) as caught:
        inside.write(SAFE)
    assert caught.value.code == code
    assert inside.calls() == ["apt-get update"]
    inside.put("/held", "python3-keystone\n")
    assert inside.look(SAFE) == []


def test_the_daemons_restart_after_an_upgrade_also_if_the_run_is_killed(inside):
    module = File(path="/module.py", content="")
    units = (Unit(name="keystone.service", reads=(module.path,)), Unit(name="mariadb.service"))
    inside.write(module, *units)
    act(inside, "start", units)
    assert inside.look(SAFE, module, *units) == []
    inside.put("/packages", f"python3-keystone {OLD}\n")
    inside.put("/offered", f"python3-keystone {FIXED}\n")
    restart = "restart unit keystone.service"
    assert words(inside.look(SAFE, module, *units)) == ["update minimum-version python3-keystone", restart]
    assert words(inside.write(SAFE, module, *units)["left"]) == [restart]
    assert words(inside.look(SAFE, module, *units)) == [restart]
    act(inside, "restart", units[:1])
    assert inside.look(SAFE, module, *units) == []
