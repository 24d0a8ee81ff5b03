"""Checks that this machine can run the lab, before anything is created, and reports all problems at once.

Kernel features are tested for real, in throwaway namespaces: an overlay with a whiteout on the state folder's file
system, a bridge and a veth. Memory, disk, programs, capabilities and routes are compared with the requirements.
"""

from __future__ import annotations

import os
import shutil
import subprocess
from collections.abc import Callable, Iterable, Sequence
from dataclasses import dataclass
from pathlib import Path

from fournines.commands import capture
from fournines.errors import NinesError, PreflightError
from fournines.hosts.lab import image, network, wiring
from fournines.hosts.lab.cgroups import Group, hierarchies
from fournines.hosts.lab.machine import Machine
from fournines.hosts.lab.names import Names
from fournines.model.cloud import Cloud, Host
from fournines.state import State, state_root

Smaller = Callable[[], Cloud | None]
"""Returns a smaller cloud to suggest if memory is short, or None."""

_MB = 2**20
# PSS measured in labs: controller 2.2 to 2.5 GB, network host with one router 0.7 to 1.1, storage host with two disks
# 0.28 to 0.44, compute host 0.53 plus 0.17 per guest, host without services 15 MiB (30 MiB charged to its cgroup).
_ROLE_MB = {"control": 2500, "network": 1100, "compute": 700, "storage": 100, "cell": 700}
_BARE_MB = 60
_DISK_MB = 150
_SPARE_MB = 400
# Measured: 0.17 GB for the base alone, 2.1 GB and 0.35 GB of packages with every service of the control plane.
_IMAGE_MB, _SERVICES_MB = 500, 3000
_NODE_MB = 600

_PROGRAMS = {
    "systemd-nspawn": "systemd-container",
    "ethtool": "ethtool",
    "ip": "iproute2",
    "mount": "mount",
    "nsenter": "util-linux",
    "setpriv": "util-linux",
    "setsid": "util-linux",
    "unshare": "util-linux",
    "ssh": "openssh-client",
    "ssh-keygen": "openssh-client",
}
_BUILD_PROGRAMS = {"mmdebstrap": "mmdebstrap", "dpkg-divert": "dpkg", "chroot": "coreutils"}
_CAPABILITIES = {
    0: "CAP_CHOWN",
    5: "CAP_KILL",
    7: "CAP_SETUID",
    12: "CAP_NET_ADMIN",
    18: "CAP_SYS_CHROOT",
    21: "CAP_SYS_ADMIN",
    27: "CAP_MKNOD",
    31: "CAP_SETFCAP",
}

_KERNEL_TESTS = """
cd "$1" || exit 1
try() { name=$1; shift; "$@" >out 2>&1 || echo "$name: $(tail -n 1 out)"; }
mkdir -p lower upper work merged; : >lower/file
try "overlay file systems" mount -t overlay overlay -o lowerdir=lower,upperdir=upper,workdir=work merged
try "overlay whiteouts" rm merged/file
try "device nodes in the state folder" mknod upper/whiteout c 0 0
try "tmpfs" mount -t tmpfs tmpfs merged
try "network bridges" ip link add trial type bridge
try "veth pairs" ip link add trial0 type veth peer name trial1
exit 0
"""


@dataclass(frozen=True, slots=True)
class Problem:
    """One thing that this machine lacks."""

    what: str
    remedy: str


def memory_mb(cloud: Cloud, hosts: Iterable[Host]) -> int:
    """The estimated memory use of these hosts, in MiB, by their roles."""
    serving = {host.name for placement in cloud.services.values() for host in placement.hosts}
    return _SPARE_MB + sum(_host_mb(host) if host.name in serving else _BARE_MB for host in hosts)


def _host_mb(host: Host) -> int:
    return sum(_ROLE_MB[role] for role in host.roles) + len(host.disks) * _DISK_MB


def check(cloud: Cloud, state: State, wanted: image.Recipe, smaller: Smaller = lambda: None) -> list[Problem]:
    """Everything that this machine lacks for the lab, allowing for hosts that already run. Changes nothing."""
    built = image.path_of(wanted).is_dir()
    off = [host for host in cloud.hosts if not _runs(state, host.name)]
    missing = [
        *_programs({} if built else _BUILD_PROGRAMS),
        *_memory(cloud, off, available_memory_mb(Path("/proc/meminfo").read_text()), smaller),
        *_disk(cloud, off, state, built),
    ]
    if "management" in cloud.networks and cloud.networks["management"].gateway is None:
        missing.append(
            Problem(
                "the management network has no gateway: this machine needs an address there to reach the hosts",
                "set networks.management.gateway",
            )
        )
    if os.geteuid() != 0:
        return [Problem("root privileges are required", "run it as root"), *missing]
    if lacking := missing_capabilities(Path("/proc/self/status").read_text()):
        missing.append(
            Problem(
                f"root lacks the capabilities {', '.join(lacking)}",
                "run it outside a container, or in a privileged one (docker run --privileged)",
            )
        )
    missing += _kernel_features(state.lab / ".preflight")
    missing += _cgroups(state)
    if any(each.vlan for each in cloud.provider_networks.values()) and not Path("/dev/net/tun").exists():
        missing.append(Problem("VLANs need /dev/net/tun, which is missing", "modprobe tun"))
    if shutil.which("ip"):
        missing += [
            Problem(text, network.CONFLICT_REMEDY)
            for text in network.conflicts(Names.of(state), *wiring.networks_of(cloud))
        ]
    return missing


def require(cloud: Cloud, state: State, wanted: image.Recipe, smaller: Smaller = lambda: None) -> None:
    """Raises PreflightError that lists every problem, and the commands that work without a lab."""
    if problems := check(cloud, state, wanted, smaller):
        lines = [f"  - {problem.what}\n      {problem.remedy}" for problem in problems]
        raise PreflightError(
            f"this machine cannot run the lab {cloud.name}:\n" + "\n".join(lines),
            "without a lab these still work: nines schema, nines plan and apply on hosts of the ssh provider, "
            "and the tests that need no root",
            code="LAB-UNSUPPORTED",
        )


def _programs(more: dict[str, str]) -> Iterable[Problem]:
    lacking = {name: package for name, package in {**_PROGRAMS, **more}.items() if not shutil.which(name)}
    if lacking:
        packages = " ".join(sorted(set(lacking.values())))
        yield Problem(f"programs are missing: {', '.join(sorted(lacking))}", f"apt-get install {packages}")


def _memory(cloud: Cloud, off: Sequence[Host], free: int, smaller: Smaller) -> Iterable[Problem]:
    if not off or free >= (need := memory_mb(cloud, off)):
        return
    remedy = f"free {need - free} MiB, or declare fewer hosts"
    other = smaller()
    if other and other.name != cloud.name and (other_need := memory_mb(other, other.hosts)) < need:
        remedy = (
            f"nines up {other.name}: its {len(other.hosts)} hosts need about {other_need} MiB"
            if other_need <= free
            else f"free {need - free} MiB, or {other_need - free} MiB for the smaller one: nines up {other.name}"
        )
    yield Problem(f"{len(off)} hosts need about {need} MiB of memory, {free} MiB are available", remedy)


def _disk(cloud: Cloud, off: Iterable[Host], state: State, built: bool) -> Iterable[Problem]:
    fresh = [host for host in off if not (state.lab / "hosts" / host.name / "upper").is_dir()]
    need = len(fresh) * _NODE_MB + (0 if built else _SERVICES_MB if cloud.services else _IMAGE_MB)
    free = shutil.disk_usage(_existing(state_root())).free // _MB
    if free < need:
        yield Problem(
            f"{state_root()} needs about {need} MiB of disk, {free} MiB are free",
            "free disk space, or set NINES_STATE to a folder on a larger disk",
        )


def _runs(state: State, host: str) -> bool:
    try:
        return Machine.of(state, host).power() == "on"
    except NinesError:
        return False


def available_memory_mb(meminfo: str) -> int:
    """MemAvailable in the text of /proc/meminfo, in MiB."""
    for line in meminfo.splitlines():
        if line.startswith("MemAvailable:"):
            return int(line.split()[1]) // 1024
    return 0


def _existing(path: Path) -> Path:
    while not path.exists():
        path = path.parent
    return path


def missing_capabilities(status: str) -> list[str]:
    """The capabilities that a lab needs and that the given /proc/PID/status text lacks."""
    effective = int(next(line.split()[1] for line in status.splitlines() if line.startswith("CapEff:")), 16)
    return [name for bit, name in sorted(_CAPABILITIES.items()) if not effective >> bit & 1]


def _kernel_features(folder: Path) -> Iterable[Problem]:
    """Test kernel features in `folder`, on the file system of the hosts' layers. The caller holds the cloud's lock, so
    the leftovers of a killed run can be removed."""
    try:
        shutil.rmtree(folder, ignore_errors=True)
        folder.mkdir(parents=True)
        done = capture(
            *("unshare", "--mount", "--propagation", "private", "--net", "--pid", "--ipc", "--uts", "--cgroup"),
            *("--fork", "--kill-child", "sh", "-c", _KERNEL_TESTS, "nines", str(folder)),
            errors="replace",
            timeout=60,
        )
    except (OSError, subprocess.TimeoutExpired) as error:
        yield Problem(f"cannot test namespaces and mounts in {folder}: {error}", "see the message")
        return
    finally:
        shutil.rmtree(folder, ignore_errors=True)
    if done.returncode:
        yield Problem(
            f"cannot create namespaces: {done.stderr.strip()[-300:]}",
            "the kernel must support mount, network, pid, ipc, uts and cgroup namespaces, and allow root to use them",
        )
    for line in done.stdout.splitlines():
        yield Problem(f"unavailable: {line}", "the kernel must support it, and allow root to use it")


def _cgroups(state: State) -> Iterable[Problem]:
    try:
        group = Group(Names.of(state).preflight_group)
        group.create()
        has_events = (hierarchies().unified / group.path / "cgroup.events").exists()
        group.remove()
    except NinesError as error:
        yield Problem(error.message, error.remedy)
        return
    except OSError as error:
        yield Problem(f"cannot create a cgroup: {error}", "remount the cgroup file systems writable")
        return
    if not has_events:
        yield Problem("the unified cgroup hierarchy has no cgroup.events", "use the kernel of Debian 12 or newer")
