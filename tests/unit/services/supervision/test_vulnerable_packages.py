"""A vulnerable package, or a security update that nobody installs, is a problem in `nines status`, and so an alert."""

import json
import os
import subprocess
import sys
from pathlib import Path

import pytest

from fournines.deploy import base
from fournines.model.resources import MinimumVersion, Unit
from fournines.services import catalogue
from fournines.services.supervision.onhost import package_facts
from fournines.services.supervision.vulnerable_packages import FIXES

DAY = 86400
PLAN = """\
Inst libc6 [2.41-12] (2.41-12+deb13u1 Debian-Security:13/stable-security [amd64])
Inst tzdata [2025b-4] (2026a-0+deb13u1 Debian:13.4/stable [all])
Conf libc6 (2.41-12+deb13u1 Debian-Security:13/stable-security [amd64])
"""


@pytest.fixture
def install(tmp_path, monkeypatch):
    monkeypatch.setattr(package_facts, "ROOT", str(tmp_path))
    for name in ("dpkg", "fournines"):
        (tmp_path / "var/lib" / name).mkdir(parents=True)

    def write(versions, status="install ok installed"):
        stanzas = (f"Package: {name}\nStatus: {status}\nVersion: {each}\n\n" for name, each in versions.items())
        (tmp_path / "var/lib/dpkg/status").write_text("".join(stanzas))

    return write


def lines(cloud, facts):
    found = catalogue()["liveness"].status_lines(cloud, {"liveness": {"ctl1": facts, "ctl2": {}}})
    return [(each.code, each.trouble, each.hosts) for each in found if each.code != "PATCH-CODE-CHANGED"]


@pytest.mark.parametrize(
    ("version", "status", "vulnerable"),
    [
        ("2:27.0.0-3+deb13u3", "install ok installed", True),
        ("2:27.0.0-3", "hold ok installed", True),
        ("2:27.0.0-3", "deinstall ok config-files", False),
        (FIXES["python3-keystone"].version, "install ok installed", False),
        ("2:29.0.0-1", "install ok installed", False),
    ],
)
def test_status_fails_on_a_vulnerable_keystone(metal, cloud, install, tmp_path, version, status, vulnerable):
    real = metal()
    install({"python3-keystoneauth1": "1", "python3-keystone": version}, status)
    command = catalogue()["liveness"].facts(real, real.host("ctl1"))
    argv = [sys.executable, *command.argv[1:]]
    env = {**os.environ, "NINES_ROOT": str(tmp_path)}
    facts = json.loads(subprocess.check_output(argv, input=command.stdin, text=True, env=env))
    assert lines(real, facts) == ([("PACKAGE-VULNERABLE", True, ("ctl1",))] if vulnerable else [])
    assert lines(cloud, facts) == ([("PACKAGE-VULNERABLE", False, ("ctl1",))] if vulnerable else [])


def test_a_security_update_is_a_problem_from_two_weeks_until_it_is_installed(metal, install):
    cloud = metal()
    install({"libc6": "2.41-12", "tzdata": "2025b-4"})
    package_facts.record(PLAN, 0)
    package_facts.record(PLAN.replace("deb13u1", "deb13u2"), 10 * DAY)
    assert lines(cloud, package_facts.facts([], 13.9 * DAY)) == []
    overdue = package_facts.facts([], 14 * DAY)
    assert overdue["waiting"] == {"libc6": 14}
    assert lines(cloud, overdue) == [("UPDATES-OVERDUE", True, ("ctl1",))]
    install({"libc6": "2.41-12+deb13u2"})
    assert package_facts.facts([], 15 * DAY)["waiting"] == {}
    package_facts.record(PLAN.replace("[2.41-12]", "[2.41-12+deb13u2]"), 20 * DAY)
    assert package_facts.facts([], 21 * DAY)["waiting"] == {"libc6": 1}


def test_every_real_host_gets_the_minimums_and_records_its_updates(metal, vault):
    for part in base.stage(metal(), vault).parts:
        assert {each.name for each in part.resources if isinstance(each, MinimumVersion)} == FIXES.keys()
        assert "fournines-security-updates.timer" in {each.name for each in part.resources if isinstance(each, Unit)}


def test_the_manual_gives_each_minimum():
    page = (Path(__file__).parents[4] / "docs/operate/updates.md").read_text()
    assert [name for name, fix in FIXES.items() if f"| `{name}` | {fix.version} |" not in page] == []
