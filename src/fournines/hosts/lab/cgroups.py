"""One cgroup per host. The cgroup defines the host's processes, so no pids need to be stored.

Processes are found and killed through the unified hierarchy, wherever it is mounted. If the machine still has the v1
`cpu`, `cpuacct` and `memory` hierarchies, a host joins those as well, because v2 then lacks these controllers.

CPU is shared per host, not per process: a host that starts forty daemons must not starve another host's single daemon,
which it could not do on real machines. The weights are in `weights.py`.
"""

from __future__ import annotations

import contextlib
import functools
import os
import signal
import subprocess
import time
from collections.abc import Sequence
from dataclasses import dataclass
from pathlib import Path
from typing import IO

from fournines.errors import NinesError

BOOT = "boot"
"""Leaf in which a host's systemd-nspawn starts. It moves itself to `supervisor` and the host to `payload` below."""
EXEC = "exec"
"""Leaf of commands that are run in the host from outside."""
JOIN = 'while [ "$1" != -- ]; do echo $$ >"$1" || exit 125; shift; done; shift; exec "$@"'
"""Shell script that joins the cgroups of the given files, then runs the command after `--`. Joining first ensures that
all of the command's memory and CPU time are accounted."""
_LEGACY = ("cpu", "cpuacct", "memory")
_RT_PERIOD_US = 100_000
LAB_RT_US = 45_000
"""A lab's real-time runtime per period and core, on kernels with RT group scheduling. Two labs use nearly all of it."""


@dataclass(frozen=True, slots=True)
class Hierarchies:
    unified: Path
    accounting: dict[str, Path]
    """v1 controller -> mount point; empty where the unified hierarchy has them."""
    legacy: tuple[Path, ...] = ()
    """Every v1 mount point: systemd-nspawn also creates cgroups with the same path in `name=systemd`."""


def parse_mounts(mounts: str) -> Hierarchies | None:
    """Hierarchies in the text of /proc/self/mounts, or None without a unified one."""
    unified: Path | None = None
    accounting: dict[str, Path] = {}
    legacy: list[Path] = []
    for line in mounts.splitlines():
        _, path, kind, options, *_ = line.split()
        if kind == "cgroup2" and unified is None:
            unified = Path(path)
        if kind == "cgroup":
            legacy.append(Path(path))
            for controller in set(_LEGACY) & set(options.split(",")):
                accounting.setdefault(controller, Path(path))
    return None if unified is None else Hierarchies(unified, accounting, tuple(legacy))


@functools.cache
def hierarchies() -> Hierarchies:
    """This machine's hierarchies. Raises NinesError if no unified hierarchy is mounted."""
    found = parse_mounts(Path("/proc/self/mounts").read_text())
    if found is None:
        raise NinesError(
            "no cgroup2 file system is mounted",
            "mkdir -p /sys/fs/cgroup/unified && mount -t cgroup2 none /sys/fs/cgroup/unified",
            code="LAB-UNSUPPORTED",
        )
    return found


@dataclass(frozen=True, slots=True)
class Group:
    """A cgroup by its path below each hierarchy's mount point, such as `nines.lab/host.c1`."""

    path: str

    @property
    def unified(self) -> Path:
        return hierarchies().unified / self.path

    @property
    def folders(self) -> list[Path]:
        """The folders that the group's processes join, one per hierarchy, the unified one first."""
        return [self.unified, *(mount / self.path for mount in hierarchies().accounting.values())]

    def existing(self) -> list[Path]:
        """The group's folders that exist now, in any hierarchy."""
        mounts = [hierarchies().unified, *hierarchies().legacy]
        return [mount / self.path for mount in mounts if (mount / self.path).is_dir()]

    def create(self, leaf: str = "") -> list[Path]:
        """Create the group and return the files that a process writes its pid to. In the unified hierarchy processes
        join `leaf`, because a cgroup with controllers cannot hold processes itself."""
        if not hierarchies().accounting:
            self._delegate()
        files: list[Path] = []
        for folder in self.folders:
            joined = folder / leaf if leaf and folder == self.unified else folder
            joined.mkdir(parents=True, exist_ok=True)
            files.append(joined / "cgroup.procs")
        return files

    def start(self, command: Sequence[str], leaf: str = "", output: int | IO[bytes] = subprocess.DEVNULL) -> None:
        """Start a detached program in the group. Raises OSError or SubprocessError if it did not start."""
        joined = [str(path) for path in self.create(leaf)]
        subprocess.run(
            # setsid --fork returns once its child runs, which init then inherits.
            ["sh", "-c", JOIN, "nines", *joined, "--", "setsid", "--fork", *command],
            stdin=subprocess.DEVNULL,
            stdout=output,
            stderr=output,
            cwd="/",
            start_new_session=True,
            timeout=30,
            check=True,
        )

    def weight(self) -> tuple[Path, int] | None:
        """The group's CPU weight file and its default value; None if the cpu controller is unavailable."""
        cpu = hierarchies().accounting.get("cpu")
        file, default = (cpu / self.path / "cpu.shares", 1024) if cpu else (self.unified / "cpu.weight", 100)
        return (file, default) if file.exists() else None

    def weigh(self, times: float) -> None:
        """Set the CPU weight to a multiple of the default, if the cpu controller is available."""
        if weight := self.weight():
            file, default = weight
            file.write_text(str(round(default * times)))

    def grant_rt_runtime(self, runtime_us: int) -> None:
        """Grant a share of the lab's `LAB_RT_US`. Call this before the group has processes.

        Corosync passes its token ten times a second. Without real-time runtime each of its threads waits up to 0.3 s on
        a saturated machine, and the host gets fenced. 2.5 ms is too little: a quorum query takes 40 ms of a slow core
        and then stalled Corosync for 0.7 s.
        """
        cpu = hierarchies().accounting.get("cpu")
        if cpu is None or not runtime_us:
            return
        folder = cpu / self.path
        folder.mkdir(parents=True, exist_ok=True)
        for each, runtime in ((folder.parent, LAB_RT_US), (folder, runtime_us)):
            # Absent without CONFIG_RT_GROUP_SCHED, where no grant is needed. The write fails if no runtime is left.
            with contextlib.suppress(OSError):
                if (each / "cpu.rt_runtime_us").read_text().strip() == "0":
                    (each / "cpu.rt_period_us").write_text(str(_RT_PERIOD_US))
                    (each / "cpu.rt_runtime_us").write_text(str(runtime))

    def _delegate(self) -> None:
        folder = hierarchies().unified
        for part in Path(self.path).parts:
            for controller in ("cpu", "memory", "pids"):
                # Missing if a container manager did not delegate it; memory is then measured by PSS only.
                with contextlib.suppress(OSError):
                    (folder / "cgroup.subtree_control").write_text(f"+{controller}")
            folder /= part
            folder.mkdir(exist_ok=True)

    def pids(self) -> list[int]:
        """Every process in the group and its descendants, except zombies."""
        found: list[int] = []
        for folder, _, _ in os.walk(self.unified):
            with contextlib.suppress(OSError):
                found += map(int, Path(folder, "cgroup.procs").read_text().split())
        return found

    def populated(self) -> bool:
        try:
            events = (self.unified / "cgroup.events").read_text()
        except OSError:
            return False
        return "populated 1" in events.splitlines()

    def leader(self) -> int | None:
        """Pid of the host's init in this machine's namespace; None only if there is no init."""
        # Init moves twice, from `boot` to the payload and on to its scope, and a search may miss it each time.
        return next((pid for _ in range(3) if (pid := self._find_leader()) is not None), None)

    def _find_leader(self) -> int | None:
        payload = self.unified / BOOT / "payload"
        for folder in (payload / "init.scope", payload):
            for pid in self._listed(folder):
                if _pids_in_namespaces(pid)[1:] == [1]:
                    return pid
        # Nested in another container, or init moved itself elsewhere: take the outermost pid 1.
        inits = [(len(seen), pid) for pid in self.pids() if len(seen := _pids_in_namespaces(pid)) > 1 and seen[-1] == 1]
        return min(inits)[1] if inits else None

    @staticmethod
    def _listed(folder: Path) -> list[int]:
        try:
            return [int(pid) for pid in (folder / "cgroup.procs").read_text().split()]
        except OSError:
            return []

    def kill(self, bound: float = 10) -> None:
        """SIGKILL every process at once and return when the group is empty. Raises NinesError after `bound` s."""
        end = time.monotonic() + bound
        while self.populated():
            try:
                (self.unified / "cgroup.kill").write_text("1")
            except OSError:
                # Before Linux 5.14. The pids were just read from a cgroup that only this lab's processes join.
                for pid in self.pids():
                    with contextlib.suppress(ProcessLookupError):
                        os.kill(pid, signal.SIGKILL)
            for _ in range(50):
                if not self.populated():
                    return
                if time.monotonic() > end:
                    left = ", ".join(f"{pid} ({_state(pid)})" for pid in self.pids()[:8])
                    message = f"{self.path}: processes survive SIGKILL for {bound:g} s: {left}"
                    raise NinesError(message, code="LAB-CLEANUP-FAILED")
                time.sleep(0.002)

    def remove(self, bound: float = 10) -> None:
        """Kill the group's processes and remove it from every hierarchy."""
        self.kill(bound)
        end = time.monotonic() + bound
        for top in self.existing():
            for folder, _, _ in os.walk(top, topdown=False):
                while True:
                    try:
                        os.rmdir(folder)
                    except FileNotFoundError:
                        pass
                    except OSError as error:
                        # Dying processes leave a v1 hierarchy a little later than the unified one, and a process that
                        # a killed run was starting may join late.
                        if time.monotonic() > end:
                            message = f"cannot remove the cgroup {folder}: {error}"
                            raise NinesError(message, code="LAB-CLEANUP-FAILED") from error
                        self.kill(bound)
                        time.sleep(0.01)
                        continue
                    break

    def cpu_seconds(self) -> float:
        """CPU time used since the group was created; 0 if it does not exist."""
        try:
            if "cpuacct" in hierarchies().accounting:
                usage = hierarchies().accounting["cpuacct"] / self.path / "cpuacct.usage"
                return int(usage.read_text()) / 1e9
            return counters(self.unified / "cpu.stat").get("usage_usec", 0) / 1e6
        except OSError:
            return 0.0

    def memory_bytes(self) -> tuple[int, int]:
        """Total bytes charged, and the unreclaimable part (anonymous and shared memory); 0 if unknown."""
        try:
            if "memory" in hierarchies().accounting:
                folder = hierarchies().accounting["memory"] / self.path
                stat = counters(folder / "memory.stat")
                unreclaimable = stat.get("total_rss", 0) + stat.get("total_shmem", 0)
                return int((folder / "memory.usage_in_bytes").read_text()), unreclaimable
            stat = counters(self.unified / "memory.stat")
            return int((self.unified / "memory.current").read_text()), stat.get("anon", 0) + stat.get("shmem", 0)
        except OSError:
            return 0, 0

    def pss_bytes(self) -> int:
        """Total proportional set size of the group's processes."""
        total = 0
        for pid in self.pids():
            try:
                rollup = Path(f"/proc/{pid}/smaps_rollup").read_text()
            except OSError:
                continue
            total += sum(int(line.split()[1]) for line in rollup.splitlines() if line.startswith("Pss:"))
        return total * 1024


def start_time(pid: int) -> str:
    """Start time in clock ticks since boot. Together with the pid it identifies a process uniquely."""
    try:
        return Path(f"/proc/{pid}/stat").read_text().rpartition(")")[2].split()[19]
    except OSError:
        return ""


def _pids_in_namespaces(pid: int) -> list[int]:
    """The process's pid in each nested pid namespace, outermost first."""
    try:
        status = Path(f"/proc/{pid}/status").read_text()
    except OSError:
        return []
    for line in status.splitlines():
        if line.startswith("NSpid:"):
            return [int(word) for word in line.split()[1:]]
    return []


def _state(pid: int) -> str:
    try:
        return Path(f"/proc/{pid}/stat").read_text().rpartition(")")[2].split()[0]
    except OSError:
        return "gone"


def counters(path: Path) -> dict[str, int]:
    """Parse a file with a name and a number on each line, such as `cpu.stat`. Raises OSError."""
    return {key: int(value) for key, value in (line.split()[:2] for line in path.read_text().splitlines())}
