"""Each host problem is reported with host, service and remedy before anything is written. Once fixed, apply works."""

from __future__ import annotations

import errno
import os
import socket
import subprocess
import sys
import threading
from collections.abc import Callable
from dataclasses import replace
from pathlib import Path
from typing import Any

import pytest
from deploy_support import LocalHost, call_here, execute_doubles

from fournines.deploy import apply as apply_module
from fournines.deploy import driver as driver_module
from fournines.deploy import gather as gather_module
from fournines.deploy.agent import packages, programs
from fournines.deploy.agent.ports import endpoints_in_journal, listening
from fournines.deploy.apply import apply
from fournines.deploy.gather import clock_off
from fournines.deploy.plan import plan
from fournines.deploy.preflight import clock_skew_errors
from fournines.deploy.transport import Progress
from fournines.errors import HostError, NinesError
from fournines.events import silent
from fournines.model.resources import Disk, File, Package, Resource, Unit
from fournines.model.steps import Check, Command, HostPart, Http, PreflightCheck, Stage, Tcp
from fournines.services.tls import CA_FILE_PREFIX
from fournines.state import Vault

NAMES = ("c1", "c2", "c3")
Alter = Callable[[str, dict[str, Any]], None]
DB = (
    Package(name="db"),
    File(path="/etc/db.conf", content="a = 1\n"),
    Unit(name="db.service", reads=("/etc/db.conf",)),
)


class Cloud:
    """Three hosts, whose agents run in this process, and one service on them."""

    def __init__(self, hosts: dict[str, LocalHost], folder: Path) -> None:
        self.hosts = hosts
        self.folder = folder
        self.alter: Alter = lambda host, answer: None
        """Modifies a host's response to `look`."""

    def stage(self, *resources: Resource, health: Check | None = None) -> Stage:
        wanted = resources or DB
        return Stage(
            name="database",
            after=(),
            timeout=2,
            parts=tuple(HostPart(host=name, resources=wanted, health=health) for name in self.hosts),
        )

    def apply(self, *stages: Stage) -> bool:
        return apply(stages or (self.stage(),), self.hosts, silent, self.folder / "journal").changed

    def call(self, host: LocalHost, request: dict[str, Any], *, timeout: float, progress: Progress | None = None):
        answer = call_here(host, request, timeout=timeout, progress=progress)
        if request["op"] == "look":
            self.alter(host.name, answer)
        return answer

    def untouched(self) -> bool:
        return not any(host.path("/etc/db.conf").exists() for host in self.hosts.values())


@pytest.fixture
def cloud(make_host: Callable[[str], LocalHost], tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Cloud:
    made = Cloud({name: make_host(name) for name in NAMES}, tmp_path)
    for host in made.hosts.values():
        host.put("/packages", "db\n")
        host.put("/index", "")
    monkeypatch.setattr(programs, "execute", execute_doubles)
    for module in (apply_module, gather_module, driver_module):
        monkeypatch.setattr(module, "call", made.call)
    return made


def refused(cloud: Cloud, *stages: Stage) -> NinesError:
    """The error that both `plan` and `apply` raise, without writing anything."""
    with pytest.raises(NinesError) as planned:
        plan(stages or (cloud.stage(),), cloud.hosts)
    with pytest.raises(NinesError) as applied:
        cloud.apply(*stages)
    assert (planned.value.codes, planned.value.message) == (applied.value.codes, applied.value.message)
    assert cloud.untouched()
    assert applied.value.exit_code != 0
    assert applied.value.remedy
    return applied.value


def assert_converges(cloud: Cloud) -> None:
    cloud.alter = lambda host, answer: None
    assert cloud.apply()
    assert not cloud.apply()


@pytest.mark.parametrize(
    ("began", "ended", "off"),
    [
        (100.2, 100.9, 0),
        # Latency in either direction is not clock skew.
        (100.9, 100.95, 0),
        (93.2, 93.9, -6.8),
        (107.2, 107.9, 6.9),
    ],
)
def test_clock_offset_is_a_lower_bound(began: float, ended: float, off: float) -> None:
    assert clock_off(100, 101, began, ended) == pytest.approx(off)


def shifted(hosts: tuple[str, ...], by: float) -> Alter:
    def alter(host: str, answer: dict[str, Any]) -> None:
        if host in hosts and "clock" in answer:
            answer["clock"] = [each + by for each in answer["clock"]]

    return alter


def test_an_obstacle_blocks_the_apply(cloud: Cloud, tmp_path: Path) -> None:
    guests = tmp_path / "guests"
    guests.write_text("g7 has 2 guests\ng8 has 1 guests\n")
    found = Command(awaits="", argv=("cat", str(guests)))
    obstacles = tuple(PreflightCheck(host=host, found=found, remedy="move them") for host in ("c1", "c2"))
    stage = replace(cloud.stage(), preflight_checks=obstacles)
    error = refused(cloud, stage)
    assert error.codes == ("PREFLIGHT-BLOCKED",)
    assert (error.message, error.remedy) == ("database: g7 has 2 guests\ndatabase: g8 has 1 guests", "move them")
    guests.unlink()
    assert cloud.apply(stage)
    assert not cloud.apply(stage)


def test_a_state_folder_that_did_not_build_the_hosts(cloud: Cloud, tmp_path: Path) -> None:
    """Reported alone, without the misleading advice to wipe disks that now look foreign."""
    authority = f"{CA_FILE_PREFIX}lab.crt"
    disk = Disk(path="/disk", ours="CEPH", serial="S1", called="S1", had="/had", minimum=0)

    def built_from(folder: str) -> Stage:
        return cloud.stage(*DB, File(path=authority, content=Vault(tmp_path / folder).ca()), disk)

    for host in cloud.hosts.values():
        host.put("/disk", "somebody's data")
    with pytest.raises(HostError) as caught:
        cloud.apply(built_from("first"))
    assert caught.value.codes == ("DEVICE-NOT-EMPTY",)
    cloud.hosts["c1"].put(authority, Vault(tmp_path / "first").ca())
    cloud.hosts["c2"].put(authority, Vault(tmp_path / "first").ca())
    error = refused(cloud, built_from("second"))
    assert error.codes == ("PREFLIGHT-STATE-MISMATCH",)
    assert error.message.startswith("c1, c2: ")
    assert "restore lab/vault" in error.remedy
    assert f"remove {authority} on each host" in error.remedy
    for host in cloud.hosts.values():
        host.put("/disk", "CEPH")
    assert cloud.apply(built_from("first")), "the right folder works, also for a new or reinstalled host"
    cloud.hosts["c1"].put(authority, Vault(tmp_path / "first").ca(), mode=0o600)
    assert cloud.apply(built_from("first"))


def test_a_wrong_clock(cloud: Cloud) -> None:
    cloud.alter = shifted(("c2",), -90)
    error = refused(cloud)
    assert isinstance(error, HostError)
    assert (error.codes, error.hosts) == (("CLOCK-SKEW",), ("c2",))
    assert "90 s behind" in error.message
    assert "chrony on c2" in error.remedy
    cloud.alter = shifted(("c2",), -2)
    assert cloud.apply(), "2 s do no harm"


def test_a_wrong_clock_of_this_machine_is_not_blamed_on_the_hosts(cloud: Cloud) -> None:
    cloud.alter = shifted(NAMES, 3600)
    error = refused(cloud)
    assert not isinstance(error, HostError)
    assert error.codes == ("CLOCK-SKEW-LOCAL",)
    assert "3600 s behind" in error.message
    assert_converges(cloud)


@pytest.mark.parametrize(("free", "amount"), [({"bytes": 5 << 20}, " 5 MiB free"), ({"inodes": 7}, " 7 inodes free")])
def test_a_full_disk(cloud: Cloud, free: dict[str, int], amount: str) -> None:
    def full(host: str, answer: dict[str, Any]) -> None:
        if host == "c3" and "room" in answer:
            answer["room"] = [{**one, **free} for one in answer["room"]]

    cloud.alter = full
    error = refused(cloud)
    assert error.codes == ("DEPLOY-DISK-FULL",)
    assert error.message.startswith("c3: ")
    assert amount in error.message
    assert error.message.endswith(" database")
    assert_converges(cloud)


def test_a_disk_that_fills_up_leaves_no_partial_file(cloud: Cloud, monkeypatch: pytest.MonkeyPatch) -> None:
    real = os.fsync

    def fails(descriptor: int) -> None:
        if "db.conf" in os.readlink(f"/proc/self/fd/{descriptor}"):
            raise OSError(errno.ENOSPC, os.strerror(errno.ENOSPC))
        real(descriptor)

    with monkeypatch.context() as patch:
        patch.setattr(os, "fsync", fails)
        with pytest.raises(HostError) as caught:
            cloud.apply()
    assert caught.value.message == "c1, c2, c3: database: file /etc/db.conf: No space left on device"
    assert caught.value.codes == ("DEPLOY-DISK-FULL",)
    assert caught.value.remedy
    assert not [path for host in cloud.hosts.values() for path in host.root.glob("etc/.*")]
    assert_converges(cloud)


def test_a_host_with_another_version_than_the_others(cloud: Cloud) -> None:
    cloud.hosts["c2"].put("/packages", "db 2\n")
    error = refused(cloud)
    assert error.codes == ("PREFLIGHT-MIXED-VERSIONS",)
    assert error.message.startswith("c2: database: ")
    assert error.message.endswith(": db 2 (others: 1)")
    assert "apt-get install db=1 on c2" in error.remedy
    cloud.hosts["c2"].put("/packages", "db\n")
    assert_converges(cloud)


def test_a_freshly_installed_version_is_compared_before_anything_starts(cloud: Cloud) -> None:
    cloud.hosts["c1"].put("/packages", "db 2\n")
    cloud.hosts["c2"].put("/packages", "db 2\n")
    cloud.hosts["c3"].put("/packages", "")
    with pytest.raises(HostError, match=r"^c3: database: .*: db 1") as caught:
        cloud.apply()
    assert caught.value.code == "PREFLIGHT-MIXED-VERSIONS"
    assert all(unit.get("active") is None for unit in cloud.hosts["c1"].units().values())
    cloud.hosts["c3"].put("/packages", "db 2\n")
    assert_converges(cloud)


@pytest.mark.parametrize(
    ("new", "good"),
    [
        ("1:11.8.3-0+deb13u1", True),
        ("1:11.8.2-1+deb13u2", True),
        ("1:11.8.2-1+other", False),
        ("1:12.0.1-1+deb13u1", False),
        ("12", False),
    ],
)
def test_a_host_that_has_debians_updates(cloud: Cloud, new: str, good: bool) -> None:
    """A new or replacement host has newer stable updates than hosts installed months ago."""
    for name in ("c1", "c2"):
        cloud.hosts[name].put("/packages", "db 1:11.8.2-1\n")
    cloud.hosts["c3"].put("/packages", f"db {new}\n")
    if good:
        assert_converges(cloud)
    else:
        assert refused(cloud).codes == ("PREFLIGHT-MIXED-VERSIONS",)


def test_a_package_that_the_archive_lacks(cloud: Cloud) -> None:
    cloud.hosts["c2"].put("/packages", "")
    cloud.hosts["c2"].put("/archive", "other\n")
    with pytest.raises(HostError) as caught:
        cloud.apply()
    assert (caught.value.code, caught.value.hosts) == ("APT-SOURCES", ("c2",))
    assert caught.value.message.endswith(" db (database)")
    assert "/etc/apt/sources.list.d" in caught.value.remedy
    assert not cloud.hosts["c2"].path("/etc/db.conf").exists()
    cloud.hosts["c2"].put("/archive", "db\n")
    assert_converges(cloud)


def test_a_host_that_upgrades_itself_is_waited_for(cloud: Cloud, monkeypatch: pytest.MonkeyPatch) -> None:
    """As after a first boot. No policy-rc.d may block that upgrade's daemons meanwhile."""
    one = cloud.hosts["c2"]
    one.put("/packages", "")
    one.put("/var/lib/dpkg/lock-frontend", "")
    hold = "import fcntl, time; fcntl.lockf(0, fcntl.LOCK_EX); print(flush=True); time.sleep(60)"
    with (
        open(one.path("/var/lib/dpkg/lock-frontend"), "r+") as lock,
        subprocess.Popen([sys.executable, "-c", hold], stdin=lock, stdout=subprocess.PIPE) as other,
    ):
        assert other.stdout
        other.stdout.readline()
        lock.close()
        monkeypatch.setattr(packages, "APT_LOCK_TIMEOUT", 0.1)
        with pytest.raises(HostError, match=rf"^c2: .*, pid {other.pid}, has .*lock-frontend open") as caught:
            cloud.apply()
        assert caught.value.code == "APT-LOCKED"
        assert not one.path("/usr/sbin/policy-rc.d").exists()
        monkeypatch.setattr(packages, "APT_LOCK_TIMEOUT", 60)
        threading.Timer(0.5, other.terminate).start()
        assert cloud.apply()
    assert one.path("/packages").read_text() == "db\n"


def test_a_port_held_by_a_foreign_process(cloud: Cloud) -> None:
    with socket.create_server(("127.0.0.1", 0)) as server:
        port = server.getsockname()[1]
        cloud.hosts["c1"].set_unit("db.service", fails=True)
        stage = cloud.stage(*DB, health=Tcp(awaits="the database", address="127.0.0.1", port=port))
        with pytest.raises(HostError) as caught:
            cloud.apply(stage)
    assert caught.value.code == "UNIT-PORT-IN-USE"
    assert caught.value.message.startswith(f"c1: database: cannot start db.service: port {port} of 127.0.0.1 ")
    assert f"(pid {os.getpid()}, " in caught.value.message
    assert " on c1 " in caught.value.failures[0].remedy
    cloud.hosts["c1"].set_unit("db.service", fails=False)
    assert_converges(cloud)


def test_a_health_check_that_fails_because_the_port_is_in_use(cloud: Cloud) -> None:
    """The unit is running, or Pacemaker starts it, so only the health check fails."""
    with socket.create_server(("127.0.0.1", 0)) as server:
        port = server.getsockname()[1]
        server.listen()
        url = f"http://127.0.0.1:{port}/"
        health = Http(awaits="the API to answer", url=url, timeout=0.2)
        stage = replace(cloud.stage(*DB, health=health), timeout=0.5)
        with pytest.raises(HostError, match=rf"database: .*the API to answer: port {port} of 127.0.0.1 ") as caught:
            cloud.apply(stage)
    assert caught.value.code == "UNIT-PORT-IN-USE"


@pytest.mark.parametrize(
    ("journal", "place"),
    [
        (
            "probably another instance of uWSGI is running on the same address (10.83.0.11:5000).\n"
            "bind(): Address already in use [core/socket.c line 769]",
            ("10.83.0.11", 5000),
        ),
        (
            "[ALERT] (1) : Binding [/etc/haproxy/haproxy.cfg:30] for proxy keystone: cannot bind socket "
            "(Address already in use) for [10.83.0.10:5000]",
            ("10.83.0.10", 5000),
        ),
        (
            "[ERROR] Can't start server: Bind on TCP/IP port. Got error: 98: Address already in use\n"
            "[ERROR] Do you already have another server running on port: 3306 ?",
            ("", 3306),
        ),
        ("failed to listen on TCP port 11211: Address already in use", ("", 11211)),
        ("Failed to start Ranch listener: eaddrinuse (address already in use)\n port: 5672", ("", 5672)),
    ],
)
def test_address_in_use_messages_are_parsed(journal: str, place: tuple[str, int]) -> None:
    assert place in endpoints_in_journal(["starting", *journal.splitlines(), "gone"])
    assert endpoints_in_journal(["listening on 10.83.0.11:5000"]) == []


@pytest.mark.parametrize("address", ["127.0.0.1", "::1"])
def test_the_kernels_list_of_listeners(address: str) -> None:
    family = socket.AF_INET6 if ":" in address else socket.AF_INET
    with socket.create_server((address, 0), family=family) as server:
        assert listening()[os.fstat(server.fileno()).st_ino] == (address, server.getsockname()[1])


SHARED_WITH_PID_1 = """
import os, socket
from fournines.deploy.agent.ports import processes

with socket.create_server(("127.0.0.1", 0)) as server:
    if child := os.fork():
        os.waitpid(child, 0)
    else:
        print(os.getpid(), processes()[os.fstat(server.fileno()).st_ino][0])
"""


@pytest.mark.needs("root")
def test_a_socket_that_systemd_holds_belongs_to_its_service() -> None:
    """The remedy must never be to kill pid 1."""
    argv = ["unshare", "--pid", "--fork", "--mount-proc", sys.executable, "-c", SHARED_WITH_PID_1]
    server, holder = subprocess.run(argv, check=True, capture_output=True, text=True).stdout.split()
    assert server == holder != "1"


def test_a_rotation_may_add_and_remove_a_ca(cloud: Cloud, tmp_path: Path) -> None:
    old, new = (Vault(tmp_path / name).ca() for name in ("old", "new"))
    for trusted in (old, old + new, new):
        assert cloud.apply(cloud.stage(*DB, File(path=f"{CA_FILE_PREFIX}lab.crt", content=trusted)))


@pytest.mark.parametrize(("others", "own", "refused"), [(0, 3, ["g1"]), (0, -3, ["g1"]), (0, 1.5, []), (3, 3, [])])
def test_hosts_must_agree_as_closely_as_instance_ha_assumes(others, own, refused):
    assert [error.host for error in clock_skew_errors({"c1": others, "c2": others, "g1": own})] == refused
