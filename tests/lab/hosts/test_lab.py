"""The real lab: hosts, networks, power, BMCs and cleanup. Needs root and a Debian mirror.

Uses one image with the base packages and the stock fence agent, and no services.
"""

from __future__ import annotations

import os
import random
import shutil
import socket
import subprocess
import sys
import tempfile
import time
from collections.abc import Generator
from concurrent.futures import ThreadPoolExecutor
from dataclasses import dataclass, replace
from pathlib import Path

import lab_support
import pytest

from fournines.errors import HostError, PreflightError
from fournines.events import Event, silent
from fournines.hosts import Host, lab, run
from fournines.hosts.fleet import fleet
from fournines.hosts.lab import image, weights
from fournines.hosts.lab.cgroups import BOOT, Group
from fournines.hosts.lab.machine import Machine
from fournines.hosts.nspawn import Nspawn
from fournines.hosts.ssh import BmcSshHost
from fournines.model.cloud import Cloud
from fournines.state import State

pytestmark = [
    pytest.mark.lab,
    pytest.mark.timeout(900),
    pytest.mark.skipif(os.geteuid() != 0, reason="a lab needs root: namespaces, mounts and cgroups"),
]

NAME, NUMBER = "t1", 73
OTHER, OTHER_NUMBER = "t1-x", 74
# OTHER starts with NAME on purpose: the labs' resource names must not collide.


@dataclass(frozen=True)
class SmallLab:
    cloud: Cloud
    state: State

    def host(self, name: str) -> Nspawn:
        found = fleet(self.cloud, self.state)[name]
        assert isinstance(found, Nspawn)
        return found

    def up(self) -> list[Event]:
        events: list[Event] = []
        lab.up(self.cloud, lab_support.PACKAGES, (), self.state, events.append)
        return events


@pytest.fixture(scope="module")
def folder() -> Generator[Path]:
    """A private state folder. Its labs are always removed afterwards."""
    old = os.environ.get("NINES_STATE")
    path = Path(tempfile.mkdtemp(prefix="nines-lab-", dir="/var/tmp"))
    os.environ["NINES_STATE"] = str(path)
    try:
        yield path
        for name in (NAME, OTHER):
            lab.down(name, State(name), silent)
        # A killed process is a zombie until this machine's init reaps it.
        end = time.monotonic() + 10
        while (left := lab_support.traces(path, (NAME, OTHER))) and time.monotonic() < end:
            time.sleep(0.1)
        assert left == []
    finally:
        for name in (NAME, OTHER):
            lab.down(name, State(name), silent)
        shutil.rmtree(path)
        if old is None:
            del os.environ["NINES_STATE"]
        else:
            os.environ["NINES_STATE"] = old


@pytest.fixture(scope="module")
def built_small_lab(folder: Path) -> SmallLab:
    small_lab = SmallLab(lab_support.cloud(NAME, NUMBER), State(NAME))
    small_lab.up()
    return small_lab


@pytest.fixture
def small_lab(built_small_lab: SmallLab) -> SmallLab:
    """The lab with every host on, whatever the previous test did."""
    built_small_lab.up()
    return built_small_lab


def ssh_fleet(small_lab: SmallLab) -> dict[str, BmcSshHost]:
    """The same hosts through SSH and their BMCs, as in production."""
    cloud = lab_support.cloud(NAME, NUMBER, key=lab.ssh_key(small_lab.state))
    hosts = fleet(cloud, small_lab.state)
    return {name: host for name, host in hosts.items() if isinstance(host, BmcSshHost)}


def pings(host: Host, address: str) -> bool:
    try:
        run(host, ["ping", "-q", "-c1", "-W1", address], timeout=10)
    except HostError:
        return False
    return True


def test_a_second_up_changes_nothing(small_lab: SmallLab) -> None:
    before = {host.name: small_lab.host(host.name).machine.leader() for host in small_lab.cloud.hosts}
    start = time.monotonic()
    events = small_lab.up()
    assert time.monotonic() - start < 10
    assert before == {host.name: small_lab.host(host.name).machine.leader() for host in small_lab.cloud.hosts}
    assert not [event for event in events if event.stage == "image"]


def test_both_providers_run_the_same_commands(small_lab: SmallLab) -> None:
    words = ["a b", "c'd", '"', "$HOME", "*", "", "\\", "-n", "é"]
    ssh = ssh_fleet(small_lab)
    try:
        for name, remote in ssh.items():
            for host in (small_lab.host(name), remote):
                assert run(host, ["hostname"]).strip() == name
                assert run(host, ["printf", "%s|", *words]) == "".join(f"{word}|" for word in words)
                assert run(host, ["cat"], stdin="line 'one'\n$two\n") == "line 'one'\n$two\n"
                environment = run(host, ["env"]).splitlines()
                assert "HOME=/root" in environment
                assert "LANG=C.UTF-8" in environment
                assert not [line for line in environment if line.startswith(("NINES", "SSH_", "XDG"))]
                with pytest.raises(HostError, match="exit 3"):
                    run(host, ["sh", "-c", "exit 3"])
    finally:
        for remote in ssh.values():
            remote.disconnect()


def test_an_ssh_user_other_than_root_is_refused_clearly(small_lab: SmallLab) -> None:
    remote = ssh_fleet(small_lab)["c1"]
    with pytest.raises(HostError, match="Permission denied"):
        run(replace(remote, access=replace(remote.access, user="nobody")), ["true"])


def test_a_command_is_killed_on_timeout(small_lab: SmallLab) -> None:
    host = small_lab.host("c1")
    with pytest.raises(HostError, match=" 1 s") as caught:
        run(host, ["sleep", "4242"], timeout=1)
    assert caught.value.code == "HOST-COMMAND-TIMEOUT"
    listed = run(host, ["ps", "-eo", "stat,args"])
    assert not [line for line in listed.splitlines() if "sleep 4242" in line]


def test_every_host_reaches_every_other_on_every_network(small_lab: SmallLab) -> None:
    addresses = [str(address) for host in small_lab.cloud.hosts for address in host.addresses.values()]
    hosts = [small_lab.host(host.name) for host in small_lab.cloud.hosts for _ in addresses]
    with ThreadPoolExecutor(4) as pool:
        reached = list(pool.map(pings, hosts, addresses * 3))
    assert len(reached) == 36
    assert all(reached)


def test_hosts_have_distinct_identities(small_lab: SmallLab) -> None:
    for path in ("/etc/machine-id", "/etc/ssh/ssh_host_ed25519_key.pub", "/etc/hostname"):
        assert len({run(small_lab.host(host.name), ["cat", path]) for host in small_lab.cloud.hosts}) == 3


def test_the_image_starts_only_base_services(small_lab: SmallLab) -> None:
    units = run(small_lab.host("c1"), ["systemctl", "list-units", "--plain", "--no-legend", "--state=running"])
    running = {line.split()[0] for line in units.splitlines() if line.split()[0].endswith(".service")}
    assert running == {"dbus.service", "ssh.service", "systemd-journald.service"}
    timers = run(small_lab.host("c1"), ["systemctl", "list-units", "--type=timer", "--state=active", "--no-legend"])
    assert timers.strip() == ""


def test_the_hosts_cannot_write_this_machines_kernel_settings(small_lab: SmallLab) -> None:
    host = small_lab.host("c1")
    with pytest.raises(HostError, match="Read-only"):
        run(host, ["sh", "-c", "echo 61 >/proc/sys/vm/swappiness"])
    run(host, ["sh", "-c", "echo 1 >/proc/sys/net/ipv4/ip_nonlocal_bind"])
    assert Path("/proc/sys/net/ipv4/ip_nonlocal_bind").read_text().strip() == "0"


def test_hosts_use_debians_congestion_control(small_lab: SmallLab) -> None:
    assert run(small_lab.host("c1"), ["cat", "/proc/sys/net/ipv4/tcp_congestion_control"]).strip() in {"cubic", "reno"}


def test_an_idle_host_costs_less_than_a_tenth_of_a_core(small_lab: SmallLab) -> None:
    seconds = 5
    before = {host.name: small_lab.host(host.name).usage() for host in small_lab.cloud.hosts}
    time.sleep(seconds)
    for name, old in before.items():
        now = small_lab.host(name).usage()
        assert (now.cpu_seconds - old.cpu_seconds) / seconds < 0.1
        assert 0 < now.pss_bytes < 60 * 2**20


def test_power_off_is_silent_and_leaves_no_address(small_lab: SmallLab) -> None:
    victim, peer = small_lab.host("c3"), small_lab.host("c1")
    # Add an address, as Pacemaker adds the VIP, and open a connection to the host.
    run(victim, ["ip", "address", "add", "10.73.0.99/24", "dev", "management"])
    assert pings(peer, "10.73.0.99")
    with socket.create_connection(("10.73.0.13", 22), timeout=5) as connection:
        assert connection.recv(100).startswith(b"SSH-2.0")
        victim.power_off()
        assert victim.power() == "off"
        connection.settimeout(1)
        # A dead kernel sends no FIN and no RST.
        with pytest.raises(TimeoutError):
            connection.recv(100)
    subprocess.run(["ip", "neigh", "flush", "to", "10.73.0.0/24"], check=True)
    for address in ("10.73.0.13", "10.73.0.99", "10.73.1.13", "10.73.2.13", "10.73.3.13"):
        assert not pings(peer, address)
    for address in ("10.73.0.13", "10.73.0.99"):
        with pytest.raises(OSError, match=r"timed out|No route to host"):
            socket.create_connection((address, 22), timeout=1.5)
        neighbour = subprocess.run(["ip", "neigh", "show", "to", address], capture_output=True, text=True, check=True)
        assert "lladdr" not in neighbour.stdout
    with pytest.raises(HostError) as caught:
        run(victim, ["true"])
    assert caught.value.code == "LAB-HOST-OFF"
    victim.power_off()
    victim.power_on()
    assert victim.power() == "on"
    assert pings(peer, "10.73.0.13")
    assert pings(peer, "10.73.2.13")
    assert not pings(peer, "10.73.0.99")


_BLOCK_BOOT = """
cat > /etc/systemd/system/nines-test.service << 'END'
[Service]
Type=oneshot
ExecStart=sh -c 'until [ -e /run/nines-test ]; do sleep 0.1; done'
END
systemctl add-wants multi-user.target nines-test.service
"""


def test_a_host_has_less_cpu_weight_while_booting_or_out_of_service(small_lab: SmallLab) -> None:
    """Otherwise its daemons would delay other hosts' clients by seconds, which cannot happen on real machines."""
    victim = small_lab.host("c2")
    if (weight := victim.machine.group.weight()) is None:
        pytest.skip("this kernel has no cgroup CPU weights")
    file, usual = weight[0], weight[1] * weights.of_host({"control"})

    def wait_for_weight(wanted: int) -> None:
        end = time.monotonic() + 60
        while (seen := int(file.read_text())) != wanted:
            assert time.monotonic() < end, f"{seen}, not {wanted}"
            time.sleep(0.1)

    try:
        run(victim, ["sh", "-ec", _BLOCK_BOOT])
        victim.power_off()
        victim.power_on()
        wait_for_weight(usual // 4)
        run(victim, ["touch", "/run/nines-test"])
        wait_for_weight(usual)
        victim.give_way_while("/run/nines-test-out", 0)
        run(victim, ["touch", "/run/nines-test-out"])
        wait_for_weight(usual // 4)
        run(victim, ["rm", "/run/nines-test-out"])
        wait_for_weight(usual)
    finally:
        run(
            victim,
            ["sh", "-c", "rm -f /etc/systemd/system/nines-test.service /etc/systemd/system/*/nines-test.service"],
        )


def test_a_low_priority_command_has_the_lowest_weight_and_dies_with_its_host(small_lab: SmallLab) -> None:
    victim = small_lab.host("c2")
    group = Group(victim.machine.names.sparing_group)
    assert run(victim.sparing(), ["hostname"]) == run(victim, ["hostname"])
    if weight := group.weight():
        assert int(weight[0].read_text()) == weight[1] * weights.SPARING
    command = victim.sparing().argv(["sh", "-c", "echo here; exec sleep 600"])
    with subprocess.Popen(command, stdout=subprocess.PIPE) as sleeping:
        try:
            assert sleeping.stdout is not None
            assert sleeping.stdout.readline() == b"here\n"
            assert sleeping.pid in group.pids()
            victim.power_off()
            sleeping.wait(60)
            assert not group.pids()
        finally:
            sleeping.kill()
            victim.power_on()


def test_a_lab_has_the_weight_that_this_kernel_needs(small_lab: SmallLab) -> None:
    if (weight := Group(small_lab.host("c2").machine.names.scope).weight()) is None:
        pytest.skip("this kernel has no cgroup CPU weights")
    file, usual = weight
    assert int(file.read_text()) == usual * weights.of_lab(os.uname().release)


def test_data_survives_a_power_loss(small_lab: SmallLab) -> None:
    victim = small_lab.host("c2")
    run(victim, ["sh", "-c", "echo kept >/var/lib/kept; echo gone >/run/gone"])
    identity = run(victim, ["cat", "/etc/machine-id"])
    victim.power_off()
    victim.power_on()
    assert run(victim, ["cat", "/var/lib/kept"]) == "kept\n"
    assert run(victim, ["cat", "/etc/machine-id"]) == identity
    with pytest.raises(HostError):
        run(victim, ["cat", "/run/gone"])


def test_the_stock_agent_fences_from_inside_another_host(small_lab: SmallLab) -> None:
    fencer, victim = small_lab.host("c1"), small_lab.host("c2")
    vault = small_lab.state.vault()
    run(fencer, ["tee", "/usr/local/share/ca-certificates/lab.crt"], stdin=vault.ca())
    run(fencer, ["update-ca-certificates"])

    def fence(action: str, password: str = vault.password("bmc")) -> str:
        options = {
            "action": action,
            "ip": "10.73.0.1",
            "ipport": "6232",
            "username": "nines",
            "password": password,
            "systems_uri": "/redfish/v1/Systems/c2",
        }
        text = "".join(f"{key}={value}\n" for key, value in options.items())
        return run(fencer, ["fence_redfish"], stdin=text, timeout=60)

    assert "ON" in fence("status")
    fence("monitor")
    fence("off")
    assert victim.power() == "off"
    with pytest.raises(HostError, match="exit 2"):
        fence("status")
    fence("on")
    victim.machine.await_init()
    leader = victim.machine.leader()
    fence("reboot")
    victim.machine.await_init()
    assert victim.machine.leader() != leader
    with pytest.raises(HostError):
        fence("off", password="wrong")
    assert victim.power() == "on"
    log = (small_lab.state.lab / "bmc.log").read_text()
    assert "c2 from 10.73.0.11: POST /redfish/v1/Systems/c2/Actions/ComputerSystem.Reset" in log
    assert "ForceOff" in log
    assert "-> 401" in log
    assert vault.password("bmc") not in log


def test_a_host_with_cut_mains_stays_off(small_lab: SmallLab) -> None:
    machine = Machine.of(small_lab.state, "c3")
    remote = ssh_fleet(small_lab)["c3"]
    assert remote.power() == "on"
    machine.cut_mains()
    assert remote.power() == "off"
    remote.power_off()
    with pytest.raises(HostError, match="503"):
        remote.power_on()
    with pytest.raises(HostError) as caught:
        machine.power_on()
    assert caught.value.code == "LAB-MAINS-CUT"
    assert machine.power() == "off"
    machine.restore_mains()
    assert machine.power() == "off"
    remote.power_on()
    machine.await_init()
    assert pings(small_lab.host("c1"), "10.73.0.13")


def test_a_host_fenced_during_boot_is_booted_again(small_lab: SmallLab) -> None:
    machine = Machine.of(small_lab.state, "c3")
    machine.power_off()
    with ThreadPoolExecutor(1) as pool:
        back = pool.submit(machine.power_on)
        while machine.power() == "off" and not back.done():
            time.sleep(0.01)
        machine.power_off()
        back.result()
    assert machine.power() == "on"
    assert run(small_lab.host("c3"), ["systemctl", "is-active", "basic.target"]).strip() == "active"


def test_up_restarts_a_dead_bmc(small_lab: SmallLab) -> None:
    lab.bmc.stop(small_lab.state)
    with pytest.raises(HostError) as caught:
        ssh_fleet(small_lab)["c1"].power()
    assert caught.value.code == "BMC-UNREACHABLE"
    small_lab.up()
    assert ssh_fleet(small_lab)["c1"].power() == "on"


def test_an_init_that_moves_to_its_scope_is_never_missed() -> None:
    """Every init moves during boot. If the host looked off at that moment, the boot would be abandoned."""
    group = Group("nines-test-init/host.c1")
    start = 'echo $$ >"$1" && exec unshare --pid --fork --kill-child sleep 60'
    move = 'cd "$2" && for to in payload payload/init.scope; do mkdir $to && echo "$1" >$to/cgroup.procs || exit; done'
    for _ in range(50):
        [boot, *_] = group.create(BOOT)
        with subprocess.Popen(["sh", "-c", start, "start", str(boot)]) as outer:
            try:
                while (init := group.leader()) is None:
                    assert outer.poll() is None
                with subprocess.Popen(["sh", "-c", move, "move", str(init), str(boot.parent)]) as moving:
                    seen = {group.leader()}
                    while moving.poll() is None:
                        seen.add(group.leader())
                assert moving.returncode == 0
                assert {*seen, group.leader()} == {init}
            finally:
                Group("nines-test-init").remove()


def test_two_labs_side_by_side(small_lab: SmallLab) -> None:
    other = SmallLab(lab_support.cloud(OTHER, OTHER_NUMBER, hosts=2), State(OTHER))
    other.up()
    try:
        assert pings(other.host("c1"), "10.74.0.12")
        assert not pings(other.host("c1"), "10.73.0.11")
        assert not pings(other.host("c1"), "10.73.1.11")
        leaders = [small_lab.host(name).machine.leader() for name in ("c1", "c2", "c3")]
    finally:
        lab.down(OTHER, other.state, silent)
    assert not lab.leftovers(other.state)
    assert leaders == [small_lab.host(name).machine.leader() for name in ("c1", "c2", "c3")]
    assert pings(small_lab.host("c1"), "10.73.0.12")
    # The reverse: only the named lab is removed.
    other.up()
    lab.down(NAME, small_lab.state, silent)
    assert lab.running(other.state) == {"c1": "on", "c2": "on"}
    assert lab.running(small_lab.state) == {}
    assert pings(other.host("c1"), "10.74.0.12")
    lab.down(OTHER, other.state, silent)


def test_a_subnet_in_use_is_refused_before_anything_is_created(small_lab: SmallLab) -> None:
    other = SmallLab(lab_support.cloud(OTHER, NUMBER), State(OTHER))
    with pytest.raises(PreflightError, match=r"network management \(10\.73\.0\.0/24\) overlaps"):
        other.up()
    assert not lab.leftovers(other.state)


def run_and_kill(verb: str, after: float) -> None:
    """Run `up` or `down` in a separate process, and kill -9 it after that many seconds."""
    process = subprocess.Popen(
        [sys.executable, lab_support.__file__, verb, NAME, str(NUMBER)],
        stdin=subprocess.DEVNULL,
        stdout=subprocess.DEVNULL,
        stderr=subprocess.DEVNULL,
    )
    try:
        process.wait(after)
    except subprocess.TimeoutExpired:
        process.kill()
        process.wait()


def test_up_converges_after_kill_at_any_moment(small_lab: SmallLab) -> None:
    seed = random.randrange(2**32)
    print(f"seed {seed}")
    moments = random.Random(seed)
    # A full `up` takes about 3 s, of which the interpreter's start is about 0.5 s.
    for _ in range(6):
        lab.down(NAME, small_lab.state, silent)
        run_and_kill("up", moments.uniform(0.3, 4))
        run_and_kill("up", moments.uniform(0.3, 4))
        small_lab.up()
        for host in small_lab.cloud.hosts:
            assert pings(small_lab.host("c1"), host.management)
        assert ssh_fleet(small_lab)["c2"].power() == "on"


def test_down_removes_everything_after_kill_at_any_moment(small_lab: SmallLab) -> None:
    seed = random.randrange(2**32)
    print(f"seed {seed}")
    moments = random.Random(seed)
    for _ in range(4):
        small_lab.up()
        run_and_kill("down", moments.uniform(0.3, 1.5))
        lab.down(NAME, small_lab.state, silent)
        assert not lab.leftovers(small_lab.state)
        assert not lab.exists(small_lab.state)
        run_and_kill("up", moments.uniform(0.3, 4))
        lab.down(NAME, small_lab.state, silent)
        assert not lab.leftovers(small_lab.state)


def test_a_killed_image_build_leaves_no_partial_image(folder: Path, built_small_lab: SmallLab) -> None:
    program = (
        "from fournines.hosts.lab import image; from fournines.events import silent;"
        "image.ensure(image.recipe(['less']), silent)"
    )
    process = subprocess.Popen([sys.executable, "-c", program], stdin=subprocess.DEVNULL)
    build_folder = image.images_folder() / f".build-{image.recipe(['less']).digest}"
    end = time.monotonic() + 60
    while not (build_folder / "root/usr").is_dir() and time.monotonic() < end:
        time.sleep(0.05)
    assert (build_folder / "root/usr").is_dir()
    process.kill()
    process.wait()
    end = time.monotonic() + 10
    while (left := processes_naming(str(build_folder))) and time.monotonic() < end:
        time.sleep(0.05)
    assert not left
    assert not image.path_of(image.recipe(["less"])).exists()
    # The next build removes the leftovers first, even if it then fails.
    with pytest.raises(Exception, match="no-such-package-at-all"):
        image.ensure(image.recipe(["no-such-package-at-all"]), silent)
    assert not build_folder.exists()


def processes_naming(text: str) -> list[str]:
    found: list[str] = []
    for path in Path("/proc").glob("[0-9]*/cmdline"):
        try:
            if text.encode() in path.read_bytes():
                found.append(path.parent.name)
        except OSError:
            continue
    return found


def test_down_keeps_the_image_and_can_keep_the_data(small_lab: SmallLab) -> None:
    run(small_lab.host("c1"), ["touch", "/var/lib/kept"])
    lab.down(NAME, small_lab.state, silent, keep_data=True)
    assert not lab.leftovers(small_lab.state)
    small_lab.up()
    run(small_lab.host("c1"), ["test", "-e", "/var/lib/kept"])
    lab.down(NAME, small_lab.state, silent)
    assert image.path_of(image.recipe(lab_support.PACKAGES)).is_dir()
    small_lab.up()
    with pytest.raises(HostError):
        run(small_lab.host("c1"), ["test", "-e", "/var/lib/kept"])
