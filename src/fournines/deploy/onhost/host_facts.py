"""What ails this host itself, whatever its daemons answer: a JSON list of lines for people, empty when nothing does.

    host_facts.py NETWORK=ADDRESS... JOB...

JOB: a unit that a timer starts, such as the one that keeps Keystone's keys.

A daemon on a disk that takes no more writes answers its checks for hours, and a second link is missed when the first
one fails.
"""

import errno
import glob
import json
import os
import subprocess
import sys
import time
from typing import Any

_KINDS = ("ext4", "xfs", "btrfs", "ext3", "ext2", "zfs", "overlay")
_SHARE, _BYTES = 0.05, 5 << 30
"""Free of a file system: less than both is little."""
_INODES = 0.01
"""Free ones, of all: less is little."""
_SLOW_S = 1.0
"""A disk that is well keeps a few bytes in a hundredth of it."""


def disks(mounts: str) -> "list[str]":
    """Of the file systems on which the system and its daemons write; `mounts` as in /proc/self/mounts."""
    found: dict[str, str] = {}
    for line in mounts.splitlines():
        source, point, kind = line.split()[:3]
        if kind in _KINDS and (point == "/" or f"{point}/".startswith("/var/")):
            found.setdefault(source if source.startswith("/dev/") else point, point)
    return [told for point in found.values() if (told := disk(point))]


def disk(point: str) -> str:
    """Written to, for kernels do not always say that they refuse it after an error."""
    try:
        # It has no name, so that nothing is left of it, whatever becomes of us.
        file = os.open(point, os.O_TMPFILE | os.O_WRONLY, 0o600)
        try:
            # Twice, for it may just have been busy.
            if (took := _kept(file)) >= _SLOW_S and (took := _kept(file)) >= _SLOW_S:
                return f"{point} is slow: it took {took:.1f} s to keep a few bytes"
        finally:
            os.close(file)
    except OSError as error:
        if error.errno not in (errno.EOPNOTSUPP, errno.EISDIR, errno.ENOENT):
            return f"{point} takes no writes: {error.strerror}"
    state = os.statvfs(point)
    size, free = state.f_blocks * state.f_frsize, state.f_bavail * state.f_frsize
    if free < min(_SHARE * size, _BYTES):
        return f"{point} is nearly full: {free / 2**30:.1f} of {size / 2**30:.1f} GiB are free"
    if state.f_files and state.f_favail < _INODES * state.f_files:
        return f"{point} is nearly full: {state.f_favail} of {state.f_files} inodes are free"
    return ""


def _kept(file: int) -> float:
    """Seconds until it has a few bytes more."""
    began = time.monotonic()
    os.write(file, b"nines")
    os.fsync(file)
    return time.monotonic() - began


def bond(name: str, text: str) -> "list[str]":
    """Of a bond that still has a link; `text` as in /proc/net/bonding/NAME."""
    first, *ports = text.split("Slave Interface: ")
    if "MII Status: up" not in first:
        return []
    return [f"{name} goes on without {port.split()[0]}, which has no link" for port in ports if _down(port)]


def _down(port: str) -> bool:
    return "MII Status: up" not in port


def networks(addresses: "dict[str, str]", links: "list[dict[str, Any]]") -> "list[str]":
    """Of the host's addresses, by network; `links` as `ip -json address show` prints them."""
    found: list[str] = []
    for network, address in addresses.items():
        link = next((each for each in links if any(one.get("local") == address for one in each["addr_info"])), None)
        if link is None:
            found.append(f"no interface has its address {address} on the network {network}")
        elif "LOWER_UP" not in link["flags"]:
            found.append(f"{link['ifname']} has no link: the host is cut off from the network {network}")
    return found


def failed(jobs: "list[str]") -> "list[str]":
    """Those that failed when they ran last: nobody waits for them."""
    if not jobs:
        return []
    argv = ["systemctl", "list-units", "--state=failed", "--plain", "--no-legend", *jobs]
    shown = subprocess.run(argv, capture_output=True, text=True, check=False, timeout=5)
    return [f"{line.split()[0]} failed when it ran last" for line in shown.stdout.splitlines() if line.strip()]


def main(*words: str) -> None:
    addresses = dict(each.split("=", 1) for each in words if "=" in each)
    shown = subprocess.run(["ip", "-json", "address", "show"], capture_output=True, check=True, timeout=5)
    found = networks(addresses, json.loads(shown.stdout)) + failed([each for each in words if "=" not in each])
    for path in sorted(glob.glob("/proc/net/bonding/*")):
        with open(path) as file:
            found += bond(os.path.basename(path), file.read())
    with open("/proc/self/mounts") as file:
        found += disks(file.read())
    print(json.dumps(found))


if __name__ == "__main__":
    main(*sys.argv[1:])
