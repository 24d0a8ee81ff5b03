"""Overlay faults, with real bind mounts in a mount namespace and a fake systemd that logs its calls."""

from __future__ import annotations

import subprocess
import sys
from collections.abc import Generator, Sequence
from pathlib import Path

import pytest

from fournines.drills.faults import Fault, Means, named
from fournines.drills.faults._overlay import Change, OverlayFault
from fournines.drills.faults.onhost import overlay
from fournines.errors import DrillError, HostError
from fournines.model import load
from fournines.model.cloud import Cloud
from fournines.services import catalogue
from fournines.state import Vault

CLOUDS = Path(__file__).parents[4] / "clouds"

_REST = "NRestarts=0\nMainPID=7\nExecMainStartTimestampMonotonic=1\n"


class Namespace:
    """A host with a private mount namespace, which lasts as long as its holder process."""

    name = "c1"

    def __init__(self, folder: Path) -> None:
        self.bin, self.calls = folder / "bin", folder / "told"
        self.bin.mkdir()
        self.calls.touch()
        self.state = folder / "state"
        self.state.write_text(f"ActiveState=active\nSubState=running\n{_REST}")
        self.units = folder
        show = f'[ "$1" != show ] || if [ -e {folder}/"$2" ]; then cat {folder}/"$2"; else cat {self.state}; fi'
        self.broken = folder / "broken"
        broken = f'case "$*" in *restart*|reload*) [ ! -e {self.broken} ] || exit 1;; esac'
        fail = f'{broken}\ncase "$*" in "--no-block start"*) sed -i s/=.*active/=failed/ {self.state};; esac'
        for program, script in (("systemctl", f"{show}\n{fail}"), ("systemd-run", "true")):
            (self.bin / program).write_text(f'#!/bin/sh\necho {program} "$@" >> {self.calls}\n{script}\n')
            (self.bin / program).chmod(0o755)
        hold = ["unshare", "--mount", "sh", "-c", "mount -t tmpfs nines /run && echo ready && exec sleep 60"]
        self.holder = subprocess.Popen(hold, stdout=subprocess.PIPE, stderr=subprocess.PIPE, text=True)
        assert self.holder.stdout
        if self.holder.stdout.readline() != "ready\n":
            pytest.skip("no mount namespace can be made here")

    def argv(self, command: Sequence[str]) -> list[str]:
        path = f"PATH={self.bin}:{Path(sys.executable).parent}:/usr/bin:/bin:/usr/sbin:/sbin"
        return ["nsenter", f"--target={self.holder.pid}", "--mount", "env", path, *command]

    def read(self, path: Path) -> str:
        return subprocess.run(self.argv(["cat", str(path)]), check=True, capture_output=True, text=True).stdout


@pytest.fixture
def host(tmp_path: Path) -> Generator[Namespace]:
    made = Namespace(tmp_path)
    yield made
    made.holder.kill()
    made.holder.wait()


def fault_with(name: str, changes: Change) -> Fault:
    fault = named(name).aimed("galera")
    assert isinstance(fault, OverlayFault)
    fault._changes = {"c1": changes}  # pyright: ignore[reportPrivateUsage] - stands in for `equipped`
    return fault


@pytest.mark.needs("root")
def test_the_overlay_never_modifies_the_original_file(tmp_path: Path, host: Namespace) -> None:
    own = tmp_path / "my.cnf"
    own.write_text("[mysqld]\n")
    own.chmod(0o640)
    change = Change(("mariadb.service",), {str(own): {"prepend": "typo\n"}}, "restart")
    fault = fault_with("bad-configuration", change)
    fault.inject([host])
    assert host.read(own) == "typo\n[mysqld]\n"
    assert own.read_text() == "[mysqld]\n", "unchanged outside the namespace"
    logged = host.calls.read_text().splitlines()
    armed = next(number for number, line in enumerate(logged) if line.startswith("systemd-run"))
    assert "--on-active=300" in logged[armed]
    assert logged[armed].endswith("sh /run/nines-bad-configuration/undo")
    assert logged.index("systemctl --no-block start mariadb.service") > armed, "the timer is armed first"

    host.calls.write_text("")
    fault.heal([host])
    assert host.read(own) == "[mysqld]\n"
    assert "systemctl --no-block restart mariadb.service" in host.calls.read_text().splitlines()
    host.calls.write_text("")
    fault.heal([host])
    assert "restart" not in host.calls.read_text(), "nothing was left to undo"


@pytest.mark.needs("root")
def test_the_heal_cleans_up_even_if_the_restart_fails(tmp_path: Path, host: Namespace) -> None:
    own = tmp_path / "my.cnf"
    own.write_text("[mysqld]\n")
    fault = fault_with("bad-configuration", Change(("mariadb.service",), {str(own): {"prepend": "typo\n"}}, "restart"))
    fault.inject([host])
    host.broken.touch()
    with pytest.raises(HostError):
        fault.heal([host])
    assert host.read(own) == "[mysqld]\n"
    assert "systemctl stop nines-heals-bad-configuration.timer" in host.calls.read_text().splitlines()
    fault.heal([host])
    host.broken.unlink()
    fault.inject([host])
    assert host.read(own) == "typo\n[mysqld]\n", "the failed heal removed its folder"


@pytest.mark.parametrize("by", ["heal", "timer"])
@pytest.mark.needs("root")
def test_the_heal_starts_dependent_units(tmp_path: Path, host: Namespace, by: str) -> None:
    own = tmp_path / "corosync.conf"
    own.write_text("totem {}\n")
    host.state.write_text(f"ActiveState=active\nSubState=running\n{_REST}RequiredBy=pacemaker.service idle.service\n")
    (host.units / "pacemaker.service").write_text("ActiveState=active\nRequiredBy=\nBoundBy=sbd.service\n")
    (host.units / "idle.service").write_text("ActiveState=inactive\n")
    (host.units / "sbd.service").write_text("ActiveState=active\nRequiredBy=pacemaker.service\n")
    fault = fault_with("bad-configuration", Change(("corosync.service",), {str(own): {"prepend": "typo\n"}}, "restart"))
    fault.inject([host])
    host.calls.write_text("")
    if by == "heal":
        fault.heal([host])
    else:
        subprocess.run(host.argv(["sh", "/run/nines-bad-configuration/undo"]), check=True)
    logged = [line for line in host.calls.read_text().splitlines() if " start " in line]
    assert logged == [f"systemctl --no-block start {each}.service" for each in ("pacemaker", "sbd")]
    host.calls.write_text("")
    fault.heal([host])
    assert " start " not in host.calls.read_text(), "once"


@pytest.mark.needs("root")
def test_the_heal_timer_alone_undoes_the_fault(tmp_path: Path, host: Namespace) -> None:
    own = tmp_path / "api.pem"
    own.write_text("good")
    change = Change(("haproxy.service",), {str(own): {"content": "bad"}}, "reload")
    fault_with("certificate-expired", change).inject([host])
    assert host.read(own) == "bad"
    armed = next(line for line in host.calls.read_text().splitlines() if line.startswith("systemd-run"))
    program = armed.split()[-2:]
    host.calls.write_text("")
    subprocess.run(host.argv(program), check=True)
    assert host.read(own) == "good"
    assert "systemctl reload haproxy.service" in host.calls.read_text().splitlines()


@pytest.mark.needs("root")
def test_a_failed_reload_does_not_fall_back_to_a_restart(tmp_path: Path, host: Namespace) -> None:
    own = tmp_path / "api.pem"
    own.write_text("good")
    fault = fault_with("certificate-expired", Change(("haproxy.service",), {str(own): {"content": "bad"}}, "reload"))
    host.broken.touch()
    with pytest.raises(HostError, match=r"haproxy\.service failed to reload"):
        fault.inject([host])
    host.broken.unlink()
    fault.heal([host])
    assert host.read(own) == "good"
    assert "restart" not in host.calls.read_text()


@pytest.mark.needs("root")
def test_a_daemon_that_rereads_its_files_is_not_reloaded(tmp_path: Path, host: Namespace) -> None:
    own = tmp_path / "member.pem"
    own.write_text("good")
    fault = fault_with("certificate-expired", Change(("etcd.service",), {str(own): {"content": "bad"}}, "nothing"))
    fault.inject([host])
    assert host.read(own) == "bad"
    fault.heal([host])
    assert host.read(own) == "good"
    calls = host.calls.read_text()
    assert not any(word in calls for word in ("restart", " reload ", " start ", "stop etcd"))


@pytest.mark.needs("root")
def test_injection_fails_when_the_daemon_is_not_running(tmp_path: Path, host: Namespace) -> None:
    host.state.write_text(f"ActiveState=inactive\nSubState=dead\n{_REST}")
    change = Change(("mariadb.service",), {}, "restart")
    with pytest.raises(HostError, match=r"mariadb\.service is not running"):
        fault_with("bad-configuration", change).inject([host])


def test_is_down() -> None:
    runs = {"ActiveState": "active", "SubState": "running", "NRestarts": "2", "MainPID": "7"}
    runs["ExecMainStartTimestampMonotonic"] = "1"
    waits = {"ActiveState": "inactive", "SubState": "dead", "MainPID": "0"}
    begins = {"ActiveState": "activating", "SubState": "start-post", "ExecMainStartTimestampMonotonic": "2"}
    assert not overlay.is_down(runs, runs)
    assert overlay.is_down(runs, runs | {"NRestarts": "3"})
    assert overlay.is_down(runs, runs | {"ActiveState": "activating", "SubState": "auto-restart"})
    assert overlay.is_down(runs, runs | {"ActiveState": "failed", "SubState": "failed"})
    assert not overlay.is_down(runs, runs | waits), "not started yet"
    assert not overlay.is_down(runs, runs | begins)
    assert overlay.is_down(runs, runs | begins | {"MainPID": "0"}), "it exited while ExecStartPost still waits"


@pytest.fixture
def means(tmp_path: Path) -> Means:
    return Means(full(), {}, Vault(tmp_path / "vault"), lambda target: [target])


def full() -> Cloud:
    return load(CLOUDS / "lab.yaml", catalogue())


def change_on(fault: Fault, means: Means, name: str) -> Change:
    equipped = fault.equipped(means, [name])
    assert isinstance(equipped, OverlayFault)
    assert equipped._changes  # pyright: ignore[reportPrivateUsage]
    return equipped._changes[name]  # pyright: ignore[reportPrivateUsage]


def assert_unsuitable(fault: Fault, means: Means, name: str, pattern: str) -> None:
    with pytest.raises(DrillError, match=pattern) as caught:
        fault.equipped(means, [name])
    assert caught.value.code == "TARGET-UNSUITABLE"


def test_files_that_bad_configuration_changes(means: Means) -> None:
    fault = named("bad-configuration")
    database = change_on(fault.aimed("galera:c1"), means, "c1")
    assert database.units == ("mariadb.service",)
    assert len(database.files) == 1
    assert database.how == "restart"
    assert list(change_on(fault.aimed("keystone"), means, "c2").files) == ["/etc/keystone/keystone.conf"]
    assert list(change_on(fault.aimed("haproxy"), means, "c2").files) == ["/etc/haproxy/haproxy.cfg"]
    assert_unsuitable(fault.aimed("openvswitch"), means, "n1", r"openvswitch|ovs-vswitchd")
    assert list(change_on(fault.aimed("memcached"), means, "c1").files) == ["/etc/memcached-routes.lua"]
    assert_unsuitable(fault.aimed("etcd"), means, "c1", r"etcd\.service on c1.* configuration file")
    assert_unsuitable(fault.aimed("galera"), means, "s1", r"s1.* galera")


def test_the_expired_certificate_is_otherwise_valid(means: Means) -> None:
    import datetime as dt

    from cryptography import x509

    fault = named("certificate-expired")
    change = change_on(fault.aimed("haproxy"), means, "c2")
    assert change.how == "reload"
    ((path, content),) = change.files.items()
    assert path == "/etc/haproxy/tls/api.pem"
    shown = x509.load_pem_x509_certificate(content["content"].encode())
    authority = x509.load_pem_x509_certificate(means.vault.ca().encode())
    shown.verify_directly_issued_by(authority)
    assert shown.not_valid_after_utc < dt.datetime.now(dt.UTC)
    names = shown.extensions.get_extension_for_class(x509.SubjectAlternativeName).value
    assert [str(each) for each in names.get_values_for_type(x509.IPAddress)] == [means.cloud.vip]
    assert {*means.vault.certificates()} <= {"ca", "api"}, "the expired certificate is not stored"
    store = change_on(fault.aimed("etcd"), means, "c1")
    assert ([*store.files], store.how) == (["/etc/etcd/member.pem"], "nothing")
    assert change_on(fault.aimed("rabbitmq"), means, "c1").how == "nothing"
    assert change_on(fault.aimed("libvirt"), means, "g1").how == "restart", "its reload would refuse the certificate"
    assert_unsuitable(fault.aimed("galera-member"), means, "c1", r"galera-member\.service on c1.* certificate")
    assert_unsuitable(fault.aimed("keystone"), means, "c1", r"keystone\.service on c1.* certificate")


def test_campaign_targets_of_certificate_expired(means: Means) -> None:
    words = {word for words in named("certificate-expired").choices(means.cloud) for word in words}
    assert {"haproxy:primary", "haproxy:c3", "galera:primary", "rabbitmq:c1", "libvirt:g1"} <= words
    assert not any(word.startswith("keystone") for word in words)
