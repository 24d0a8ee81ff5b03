"""Prints the problems of the host itself as a JSON list of messages; empty if there are none.

    host_facts.py NETWORK=ADDRESS... JOB...

JOB: a unit that a timer starts, such as Keystone's Fernet key rotation.

Health checks miss these: a daemon on a read-only disk passes its checks for hours, and a dead bond member goes
unnoticed until the other one fails.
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
_SCRATCH = ("/var/lib/glance/staging", "/var/lib/cinder/conversion", "/var/lib/horizon/uploads")
"""Customers may fill them, and that fails only the requests that need them."""
_SHARE, _BYTES = 0.05, 5 << 30
"""A file system is nearly full when its free space is below both."""
_INODES = 0.01
"""Minimum fraction of free inodes."""
_SLOW_S = 1.0
"""A healthy disk syncs a few bytes in a hundredth of this."""


def disks(mounts: str) -> "list[str]":
    """Problems of the root file system and those under /var. `mounts`: the text of /proc/self/mounts."""
    found: dict[str, str] = {}
    for line in mounts.splitlines():
        source, point, kind = line.split()[:3]
        if kind in _KINDS and point not in _SCRATCH and (point == "/" or f"{point}/".startswith("/var/")):
            found.setdefault(source if source.startswith("/dev/") else point, point)
    return [problem for point in found.values() if (problem := disk(point))]


def disk(point: str) -> str:
    """Test with a real write: after an I/O error the kernel does not always flag the mount as read-only."""
    try:
        # An unnamed file leaves nothing behind, even if this process is killed.
        file = os.open(point, os.O_TMPFILE | os.O_WRONLY, 0o600)
        try:
            # Twice, since the disk may just have been busy.
            if (took := _fsync_seconds(file)) >= _SLOW_S and (took := _fsync_seconds(file)) >= _SLOW_S:
                return f"{point} is slow: fsync took {took:.1f} s"
        finally:
            os.close(file)
    except OSError as error:
        if error.errno not in (errno.EOPNOTSUPP, errno.EISDIR, errno.ENOENT):
            return f"{point} is not writable: {error.strerror}"
    state = os.statvfs(point)
    size, free = state.f_blocks * state.f_frsize, state.f_bavail * state.f_frsize
    if free < min(_SHARE * size, _BYTES):
        return f"{point} is nearly full: {free / 2**30:.1f} of {size / 2**30:.1f} GiB are free"
    if state.f_files and state.f_favail < _INODES * state.f_files:
        return f"{point} is nearly full: {state.f_favail} of {state.f_files} inodes are free"
    return ""


def _fsync_seconds(file: int) -> float:
    """Seconds to write and fsync a few bytes."""
    began = time.monotonic()
    os.write(file, b"nines")
    os.fsync(file)
    return time.monotonic() - began


def bond(name: str, text: str) -> "list[str]":
    """Dead members of a bond that is still up. `text`: the content of /proc/net/bonding/NAME."""
    first, *ports = text.split("Slave Interface: ")
    if "MII Status: up" not in first:
        return []
    return [f"{name} is degraded: {port.split()[0]} has no link" for port in ports if _down(port)]


def _down(port: str) -> bool:
    return "MII Status: up" not in port


def networks(addresses: "dict[str, str]", links: "list[dict[str, Any]]") -> "list[str]":
    """Networks whose address is missing or has no link. `links`: the output of `ip -json address show`."""
    found: list[str] = []
    for network, address in addresses.items():
        link = next((each for each in links if any(one.get("local") == address for one in each["addr_info"])), None)
        if link is None:
            found.append(f"no interface has the address {address} of the network {network}")
        elif "LOWER_UP" not in link["flags"]:
            found.append(f"{link['ifname']} has no link: the host is cut off from the network {network}")
    return found


def failed(jobs: "list[str]") -> "list[str]":
    """Jobs whose last run failed, which no health check would notice."""
    if not jobs:
        return []
    listed = _output("systemctl", "list-units", "--state=failed", "--plain", "--no-legend", *jobs)
    units = [line.split()[0] for line in listed.splitlines() if line.strip()]
    return [f"the last run of {unit} failed: {_reason(unit)}".removesuffix(": ") for unit in units]


def _reason(unit: str) -> str:
    """The last line that the failed run wrote, after systemd's result unless the job exited by itself."""
    try:
        shown = _output("systemctl", "show", "--property=InvocationID,Result", unit)
        state = dict(line.split("=", 1) for line in shown.splitlines())
        match = f"_SYSTEMD_INVOCATION_ID={state['InvocationID']}"
        last = _output("journalctl", "--quiet", "--output=cat", "--lines=1", match)
    except (KeyError, subprocess.TimeoutExpired):
        return ""
    result = "" if state.get("Result") == "exit-code" else state.get("Result", "")
    return ": ".join(part for part in (result, " ".join(last.split())[:400]) if part)


def _output(*argv: str) -> str:
    return subprocess.run(argv, capture_output=True, text=True, errors="replace", check=False, timeout=5).stdout


def main(*words: str) -> None:
    addresses = dict(each.split("=", 1) for each in words if "=" in each)
    result = subprocess.run(["ip", "-json", "address", "show"], capture_output=True, check=True, timeout=5)
    found = networks(addresses, json.loads(result.stdout)) + failed([each for each in words if "=" not in each])
    for path in sorted(glob.glob("/proc/net/bonding/*")):
        with open(path) as file:
            found += bond(os.path.basename(path), file.read())
    with open("/proc/self/mounts") as file:
        found += disks(file.read())
    print(json.dumps(found))


if __name__ == "__main__":
    main(*sys.argv[1:])
