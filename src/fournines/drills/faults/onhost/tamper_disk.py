"""`tamper_disk.py HOW` injects the strace action HOW into the disk I/O of the host's first OSD, until it is killed.

Reattaches whenever systemd restarts the OSD. Notifies systemd after the first attach.
"""

from __future__ import annotations

import glob
import os
import socket
import subprocess
import sys
import time
from collections.abc import Sequence
from pathlib import Path

CALLS = "read,pread64,preadv,write,pwrite64,pwritev,fsync,fdatasync"


def traced(pid: int) -> bool:
    """Whether every thread of the process is traced."""
    try:
        threads = [each.read_text() for each in Path(f"/proc/{pid}/task").glob("*/status")]
    except OSError:
        return False
    return bool(threads) and not any("TracerPid:\t0\n" in each for each in threads)


def attach(pid: int, paths: Sequence[str], how: str) -> subprocess.Popen[bytes]:
    """Start strace, and return once it has attached or exited. It exits with the process, or if it cannot attach."""
    only = [f"--trace-path={path}" for path in paths]
    quietly = ["--follow-forks", "--quiet=all", f"--output={os.devnull}"]
    strace = subprocess.Popen(
        ["strace", *quietly, *only, f"--trace={CALLS}", f"--inject={CALLS}:{how}", f"--attach={pid}"]
    )
    while strace.poll() is None and not traced(pid):
        time.sleep(0.005)
    return strace


def _systemctl(*words: str) -> str:
    return subprocess.run(["systemctl", *words], capture_output=True, text=True, check=True).stdout


def _main_pid(unit: str) -> int:
    """Wait until the unit has a main process, and return its PID."""
    while not (pid := int(_systemctl("show", "--value", "--property=MainPID", unit))):
        time.sleep(0.2)
    return pid


def main(how: str) -> None:
    unit = _systemctl("list-units", "--plain", "--no-legend", "--state=running", "ceph-osd@*.service").split()[0]
    number = unit.removeprefix("ceph-osd@").removesuffix(".service")
    disks = [os.path.realpath(link) for link in glob.glob(f"/var/lib/ceph/osd/ceph-{number}/block*")]
    # Without a path, strace would affect every file and socket.
    if not disks:
        sys.exit(f"{unit} has no disk")
    strace = attach(_main_pid(unit), disks, how)
    if strace.poll():
        sys.exit(f"strace cannot attach to {unit}")
    with socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM) as systemd:
        systemd.sendto(b"READY=1", os.environ["NOTIFY_SOCKET"])
    while True:
        strace.wait()
        time.sleep(0.2)
        strace = attach(_main_pid(unit), disks, how)


if __name__ == "__main__":
    main(sys.argv[1])
