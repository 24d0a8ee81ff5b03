"""One lab host: a systemd-nspawn container that is powered on and off like a machine.

    lab/hosts/NAME/
    ├── machine.json   the host's `Definition`; written by `up`
    ├── upper, work    the writable layer
    ├── disks          one sparse file per disk
    ├── root           mount point of the root file system, in the host's mount namespace only
    ├── console.log    init's output
    ├── power.lock     held while the power is being switched
    ├── mains-cut      exists while a drill has cut the mains
    └── links-cut      exists while a drill has cut the links

No pid is stored: the cgroup defines the host, so pid reuse is harmless, and `nines` and the BMC see the same state.
Hosts are detached and outlive the command that started them.

Power-off is silent, as on real hardware. First the fabric's ports go down, so that peers get no FIN or RST from closing
sockets. Then every process in the cgroup gets SIGKILL at once. Last, the network namespace is removed with all its
addresses, including the VIP, for which the kernel would otherwise still answer.
"""

from __future__ import annotations

import contextlib
import json
import os
import subprocess
import time
from collections.abc import Collection, Generator, Sequence
from dataclasses import asdict, astuple, dataclass, replace
from pathlib import Path
from typing import Literal

from fournines.commands import capture
from fournines.errors import HostError, NinesError
from fournines.hosts import FENCE_SETTLE_S
from fournines.hosts.lab import links, luns, network, throttle, weights
from fournines.hosts.lab.cgroups import BOOT, EXEC, JOIN, Group
from fournines.hosts.lab.names import Names
from fournines.hosts.lab.wiring import PHYSICAL, Nic
from fournines.polling import attempts, try_lock, wait_until
from fournines.state import State

_PATH = "/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin"
_CLEAN = ("env", "-i", f"PATH={_PATH}", "HOME=/root", "LANG=C.UTF-8")

# `slave` propagation: later unmounts on this machine reach the host, and the host's mounts stay private. The tmpfs
# hides the locks and folders that a killed systemd-nspawn would leave in /run.
_BOOT = """
mkdir -p /run/systemd/nspawn && mount -t tmpfs -o mode=0755,size=1m nines /run/systemd/nspawn || exit 1
mount -t overlay "$1" -o "lowerdir=$2,upperdir=$3,workdir=$4" "$5" || exit 1
root=$5 machine=$1 host=$6 netns=$7
shift 7
exec systemd-nspawn --quiet --register=no --keep-unit --directory="$root" --machine="$machine" --hostname="$host" \
    --network-namespace-path="/run/netns/$netns" --capability=CAP_NET_ADMIN,CAP_IPC_LOCK \
    --link-journal=no --resolv-conf=off --timezone=off "$@" --boot
"""
_NSPAWN = (
    "SYSTEMD_NSPAWN_UNIFIED_HIERARCHY=1",
    # /proc/sys/net is the host's own; the rest of /proc/sys and /sys would be this machine's.
    "SYSTEMD_NSPAWN_API_VFS_WRITABLE=network",
)


@dataclass(frozen=True, slots=True)
class DiskFile:
    """A disk of a host."""

    path: str
    """Path inside the host. All disks of a host are in one folder."""
    bytes: int


@dataclass(frozen=True, slots=True)
class Definition:
    """A host's layers, interfaces, disks and CPU settings, as stored in machine.json."""

    lower: tuple[str, ...]
    """The overlay's lower layers, the uppermost first."""
    nics: tuple[Nic, ...]
    gateway: str | None
    disks: tuple[DiskFile, ...] = ()
    devices: tuple[str, ...] = ()
    """Device nodes of this machine that are bound into the host."""
    real_time_us: int = 0
    """The host's share of `cgroups.LAB_RT_US`, for daemons with real-time priority."""
    cpu_weight: int = 1
    """Relative to the lab's other hosts."""
    loads_late: bool = False
    """See `weights.loads_late`."""
    luns: tuple[str, ...] = ()
    """The services whose shared disks the host sees."""

    def lacking(self, nics: Sequence[Nic]) -> tuple[Nic, ...]:
        """Those of the interfaces on whose networks the host has none."""
        return tuple(nic for nic in nics if all(nic.network != own.network for own in self.nics))


@dataclass(frozen=True, slots=True)
class Usage:
    """A host's CPU and memory usage on this machine."""

    cpu_seconds: float
    """Since the host was last powered on."""
    pss_bytes: int
    cgroup_bytes: int
    """Everything charged, page cache included."""
    unreclaimable_bytes: int
    """The part of `cgroup_bytes` that the kernel cannot reclaim: anonymous and shared memory."""


@dataclass(frozen=True, slots=True)
class Machine:
    """A handle for a lab host, which need not exist."""

    names: Names
    name: str
    folder: Path

    @classmethod
    def of(cls, state: State, host: str) -> Machine:
        return cls(Names.of(state), host, state.lab / "hosts" / host)

    @property
    def group(self) -> Group:
        return Group(self.names.group(self.name))

    # Definition

    def define(self, definition: Definition) -> None:
        """Store the definition for the next boot. Missing disks are created, even while the host runs."""
        self.folder.mkdir(parents=True, exist_ok=True)
        for disk in definition.disks:
            self._create_disk(disk)
        temporary = self.folder / f".machine.json.{os.getpid()}"
        temporary.write_text(json.dumps(asdict(definition), indent=1))
        temporary.rename(self.folder / "machine.json")

    def definition(self) -> Definition | None:
        """The stored definition; None if there is none."""
        try:
            data = json.loads((self.folder / "machine.json").read_text())
        except FileNotFoundError:
            return None
        nics = tuple(replace(Nic(**nic), routes=tuple(nic.get("routes", ()))) for nic in data["nics"])
        disks = tuple(DiskFile(**disk) for disk in data["disks"])
        # Older machine.json files lack these keys.
        real_time = data.get("real_time_us", 2_500)
        devices, weight, late = tuple(data["devices"]), data.get("cpu_weight", 1), data.get("loads_late", False)
        shared = tuple(data.get("luns", ()))
        return Definition(tuple(data["lower"]), nics, data["gateway"], disks, devices, real_time, weight, late, shared)

    def _create_disk(self, disk: DiskFile) -> None:
        file = self.folder / "disks" / os.path.basename(disk.path)
        file.parent.mkdir(exist_ok=True)
        if not file.exists():
            temporary = file.with_name(f".{file.name}.{os.getpid()}")
            with open(temporary, "wb") as empty:
                empty.truncate(disk.bytes)
            temporary.rename(file)

    # Commands

    def leader(self) -> int:
        """Pid of the host's init on this machine. Raises HostError if the host is off or init has not started yet."""
        pid = self.group.leader()
        if pid is None:
            remedy = f"nines up starts it again ({self.folder / 'console.log'})"
            raise HostError(self.name, "the host is off", remedy, code="LAB-HOST-OFF")
        return pid

    def argv(self, command: Sequence[str], sparing: bool = False) -> list[str]:
        """The local command that runs `command` in the host's namespaces and cgroup, and dies with its caller.

        `sparing` uses a low-weight cgroup beside the hosts instead, because niceness has no effect across cgroups. The
        command still dies with the host, whose pid namespace it is in.
        """
        leader = self.leader()
        group = Group(self.names.sparing_group) if sparing else self.group
        joined = [str(path) for path in group.create(EXEC)]
        if sparing:
            group.weigh(weights.SPARING)
        inside = ["nsenter", f"--target={leader}", "--all", *_CLEAN, "setpriv", "--pdeathsig", "KILL", *command]
        return ["sh", "-c", JOIN, "nines", *joined, "--", *inside]

    # Power

    def power(self) -> Literal["on", "off"]:
        """`off` only when no process of the host is left, so that fencing can rely on it."""
        return "on" if self.group.populated() else "off"

    @property
    def mains_cut(self) -> bool:
        return (self.folder / "mains-cut").exists()

    def cut_mains(self) -> None:
        """Power off and stay off: neither the BMC nor `power_on` can start the host until the mains are restored."""
        with self._power_lock():
            (self.folder / "mains-cut").touch()
            self._off()

    def restore_mains(self) -> None:
        """Allow power-on again; the host does not start by itself."""
        (self.folder / "mains-cut").unlink(missing_ok=True)

    def power_on(self) -> None:
        """Boot the host if it is off, and return when init responds. Retries if the host is fenced during the boot.
        Raises HostError."""
        for last in (False, False, True):
            self.start()
            try:
                self.await_init()
                break
            except HostError:
                time.sleep(FENCE_SETTLE_S)
                if last or self.power() == "on":
                    raise

    def power_off(self) -> None:
        """Cut the power now. Idempotent."""
        with self._power_lock():
            self._off()

    # Links

    def update_nics(self, nics: Sequence[Nic]) -> tuple[Nic, ...]:
        """Add the interfaces that the host lacks and update the routes of the others, at once if it runs, and for every
        later boot. Returns the added ones. Idempotent."""
        if (definition := self.definition()) is None:
            return ()
        new = definition.lacking(nics)
        kept = [(old, next((nic for nic in nics if nic == old), old)) for old in definition.nics]
        changed = [(old, nic) for old, nic in kept if astuple(old) != astuple(nic)]
        if not new and not changed:
            return ()
        with self._power_lock():
            try:
                if self.power() == "on":
                    network.attach(self.names, self.name, new)
                    for old, nic in changed:
                        network.configure(self.names, self.name, nic, old.routes)
            except NinesError as error:
                raise self._failed("changing an interface", error) from error
            # Last, so that the next run repeats what a killed one began.
            self.define(replace(definition, nics=(*(nic for _, nic in kept), *new)))
        return new

    def cut_links(self, healed_after: float, networks: Collection[str] = ()) -> None:
        """Cut the links to these networks, by default to all, for at most `healed_after` seconds, even if the caller
        dies."""
        definition = self.definition()
        with self._power_lock():
            if definition is None or self.power() == "off":
                raise HostError(self.name, "cannot cut links: the host is off", code="LAB-HOST-OFF")
            try:
                lock = self.folder / "power.lock"
                cut = [nic for nic in definition.nics if not networks or nic.network.removeprefix(PHYSICAL) in networks]
                links.cut(self.names, self.name, cut, lock, self.folder / "links-cut", healed_after)
            except NinesError as error:
                raise self._failed("cutting links", error) from error

    def restore_links(self) -> None:
        """Idempotent."""
        definition, note = self.definition(), self.folder / "links-cut"
        if definition is None or not note.exists():
            return
        with self._power_lock():
            try:
                links.restore(self.names, self.name, definition.nics, note)
            except NinesError as error:
                raise self._failed("restoring links", error) from error

    def start(self) -> None:
        """Boot the host if it is off, and return when init runs, within two minutes. Raises HostError."""
        with self._power_lock():
            if self.mains_cut:
                raise HostError(self.name, "the mains are cut", "restore the mains first", code="LAB-MAINS-CUT")
            group = self.group
            if group.leader() is not None:
                return
            definition = self.definition()
            if definition is None:
                raise HostError(self.name, "the host has not been created", "run nines up", code="LAB-HOST-MISSING")
            self._off()
            group.grant_rt_runtime(definition.real_time_us)
            self._boot(definition)
            self._await_leader()
            with contextlib.suppress(HostError, subprocess.SubprocessError):
                share, late = definition.cpu_weight, definition.loads_late
                throttle.during_boot(group, share, self.leader(), self.argv, loads_late=late)

    def await_init(self, bound: float = 300) -> None:
        """Wait until init accepts commands and file systems and sockets are ready (`basic.target`).

        Does not wait for services: a booting Galera member waits for peers that may be off. Raises HostError after
        `bound` seconds.
        """
        end = time.monotonic() + bound
        status = ""
        while time.monotonic() < end:
            try:
                done = capture(*self.argv(["systemctl", "is-active", "basic.target"]), timeout=10)
                status = done.stdout.strip() or done.stderr.strip()[-200:]
            except subprocess.TimeoutExpired:
                status = "no response for 10 s"
            except HostError:
                if self.power() == "off":
                    raise
                status = "no init"
            if status == "active":
                return
            time.sleep(0.1)
        raise HostError(self.name, f"boot timed out after {bound:g} s, last state: {status}", code="LAB-BOOT-FAILED")

    def give_way_while(self, path: str, after: float) -> None:
        """Run at the boot weight from `after` seconds after the file appears (within ten minutes) until it is removed.
        Returns immediately. Raises HostError if the host is off."""
        flag = f"/proc/{self.leader()}/root{path}"
        if definition := self.definition():
            throttle.while_exists(self.group, definition.cpu_weight, flag, after)

    def usage(self) -> Usage:
        total, unreclaimable = self.group.memory_bytes()
        return Usage(self.group.cpu_seconds(), self.group.pss_bytes(), total, unreclaimable)

    # Internals

    @property
    def _luns(self) -> Path:
        return self.folder.parent.parent / "luns"

    def _failed(self, action: str, error: NinesError) -> HostError:
        return HostError(self.name, f"{action}: {error.message}", error.remedy, code=error.code)

    @contextlib.contextmanager
    def _power_lock(self, bound: float = 40) -> Generator[None]:
        """Serialise power changes between `nines`, drills and the BMC."""
        if not self.folder.is_dir():
            raise HostError(self.name, "the host has not been created", "run nines up", code="LAB-HOST-MISSING")
        with open(self.folder / "power.lock", "a") as file:
            if not wait_until(lambda: try_lock(file), bound, 0.005):
                raise HostError(self.name, f"timed out after {bound:g} s waiting for the power lock", code="TIMEOUT")
            yield

    def _off(self) -> None:
        definition = self.definition()
        nics = definition.nics if definition else ()
        try:
            if self.group.populated():
                network.silence(self.names, nics)
                if definition and definition.luns and (leader := self.group.leader()):
                    luns.drop_unwritten(leader, definition.luns)
            # Remove the cgroups too. Linux 6.9 and later compare the kill counts of the parent's and the target cgroup
            # on fork, so in a cgroup that was killed before, systemd's next services would be killed as they start.
            self.group.remove()
            network.unplug(self.names, self.name, nics)
            if definition and definition.luns:
                luns.release(self._luns / self.name)
        except NinesError as error:
            raise self._failed("power off", error) from error

    def _boot(self, definition: Definition) -> None:
        for folder in ("upper", "work", "root"):
            (self.folder / folder).mkdir(exist_ok=True)
        try:
            network.plug(self.names, self.name, definition.nics, definition.gateway)
            shared = [luns.attach(self._luns, self.name, definition.luns)] if definition.luns else []
        except NinesError as error:
            raise self._failed("power on", error) from error
        boot = [
            self.names.machine(self.name),
            ":".join(definition.lower),
            *(str(self.folder / folder) for folder in ("upper", "work", "root")),
            self.name,
            self.names.netns(self.name),
            *({f"--bind={self.folder / 'disks'}:{os.path.dirname(disk.path)}" for disk in definition.disks}),
            *(f"--bind={device}" for device in (*definition.devices, *shared)),
        ]
        command = [*_CLEAN, *_NSPAWN, "unshare", "--mount", "--propagation", "slave", "sh", "-c", _BOOT, "nines", *boot]
        with open(self.folder / "console.log", "ab") as console:
            try:
                self.group.start(command, BOOT, console)
            except subprocess.SubprocessError as error:
                raise HostError(self.name, f"power on: {error}{self._console()}", code="LAB-BOOT-FAILED") from error

    def _await_leader(self, bound: float = 120) -> None:
        for _ in attempts(bound, 0.01):
            if self.group.leader() is not None:
                return
            if not self.group.populated():
                raise HostError(self.name, f"power on: the container exited{self._console()}", code="LAB-BOOT-FAILED")
        raise HostError(self.name, f"power on: no init after {bound:g} s{self._console()}", code="LAB-BOOT-FAILED")

    def _console(self) -> str:
        """The tail of the console log, for an error message."""
        try:
            text = (self.folder / "console.log").read_text(errors="replace")[-600:]
        except OSError:
            return ""
        return f"\n{text.strip()}"
