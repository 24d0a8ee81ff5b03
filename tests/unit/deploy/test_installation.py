"""Package installation on a bare host."""

import pytest
from deploy_support import execute_doubles

from fournines.deploy.agent import apt_output, packages, programs
from fournines.deploy.agent.machine import Refusal
from fournines.model.resources import File, Package

PLANNED = "Reading package lists...\n2 upgraded, 8 newly installed, 0 to remove and 1 not upgraded.\n"
SCRIPT_FAILED = f"""{PLANNED}Setting up python3-nova (2:31.0.0-6) ...
Setting up nova-common (2:31.0.0-6) ...
hostname: Temporary failure in name resolution
dpkg: error processing package nova-common (--configure):
 installed nova-common package post-installation script subprocess returned error exit status 1
dpkg: dependency problems prevent configuration of nova-api:
dpkg: error processing package nova-api (--configure):
 dependency problems - leaving unconfigured
E: Sub-process /usr/bin/dpkg returned an error code (1)
"""
UNPACK_FAILED = """Unpacking etcd-server (3.5.16-4) ...
dpkg: error processing archive /tmp/apt-dpkg-install-x1/07-etcd-server_3.5.16-4_amd64.deb (--unpack):
 trying to overwrite '/usr/bin/etcd', which is also in package etcd-local 1
"""
UNMET = """The following packages have unmet dependencies:
 ceph-osd : Depends: ceph-base (= 18.2.7) but 19.2.0 is to be installed
E: Unable to correct problems, you have held broken packages.
"""


@pytest.mark.parametrize(
    ("lines", "count"),
    [
        ("Get:1 a\nGet:2 b\n", "2/10 downloaded"),
        ("Get:1 a\n" * 10 + "Unpacking a\nSetting up a\nUnpacking b\n", "2/10 unpacked"),
        ("Unpacking a\n" * 10 + "Setting up a\n" * 3, "3/10 configured"),
        ("5 not fully installed or removed.\n" + "Unpacking a\n" * 10 + "Setting up a\n" * 12, "12/15 configured"),
    ],
)
def test_progress_is_a_count(lines, count):
    assert apt_output.progress(PLANNED + lines) == f"packages: {count}"


@pytest.mark.parametrize(
    ("output", "code", "details", "remedy"),
    [
        (
            SCRIPT_FAILED,
            "APT-INSTALL-FAILED",
            ["nova-common (nova)", "hostname: Temporary failure", "exit status 1"],
            "/the.log",
        ),
        (UNPACK_FAILED, "APT-INSTALL-FAILED", ["package etcd-server:", "trying to overwrite"], "/the.log"),
        (UNMET, "APT-DEPENDENCIES", ["ceph-base (= 18.2.7)"], "apt-mark showhold"),
        (
            "E: You don't have enough free space in /var/cache/apt/archives/.\n",
            "DEPLOY-DISK-FULL",
            ["/var/cache/apt"],
            "disk space",
        ),
        ("E: Failed to fetch http://mirror/a.deb  404  Not Found\n", "APT-SOURCES", ["404"], "sources.list.d"),
    ],
)
def test_a_failure_names_its_cause_and_remedy(output, code, details, remedy):
    found = apt_output.failure(output, {"nova-common": "nova"}, "/the.log")
    assert found.code == code
    assert [each for each in details if each not in str(found)] == []
    assert "nova-api" not in str(found), "it only depends on the package that failed"
    assert remedy in found.remedy


def test_only_before_packages_files_precede_the_installation(inside, monkeypatch):
    present = []

    def execute(argv, *words, **named):
        if "install" in argv:
            present.extend(path for path in ("/etc/hosts", "/etc/nova.conf") if inside.path(path).exists())
        return execute_doubles(argv, *words, **named)

    monkeypatch.setattr(programs, "execute", execute)
    hosts = File(path="/etc/hosts", content="10.0.0.1 c1\n", before_packages=True)
    inside.write(Package(name="nova-common"), File(path="/etc/nova.conf", content=""), hosts)
    assert present == ["/etc/hosts"]


@pytest.mark.parametrize("archive", ["polkitd\n", ""])
def test_running_system_daemons_are_reloaded_whether_apt_fails_or_not(inside, archive):
    inside.set_unit("dbus.service", active="active")
    inside.put("/archive", archive)
    if archive:
        inside.write(Package(name="polkitd"))
    else:
        with pytest.raises(Refusal):
            inside.write(Package(name="polkitd"))
    assert inside.calls()[1:] == ["apt-get install polkitd", "systemctl reload dbus.service"]


def test_an_interrupted_installation_is_finished_though_no_wanted_package_is_missing(inside):
    inside.set_unit("dbus.service", active="active")
    inside.put("/packages", "polkitd\n")
    inside.put(packages.POLICY, packages.POLICY_TEXT.decode())
    inside.write(Package(name="polkitd"))
    assert "systemctl reload dbus.service" in inside.calls()
    assert not inside.path(packages.POLICY).exists()
