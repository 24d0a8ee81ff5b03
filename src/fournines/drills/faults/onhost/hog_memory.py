"""Allocates all available memory except 2% of the total, including memory freed later, until it is killed.

Notifies systemd when the memory is allocated.
"""

from __future__ import annotations

import mmap
import os
import socket
import time

_CHUNK = 256 << 20
_LEFT = 50
"""1/50 of the memory stays free. With none left, the OOM killer would run, with this program as its largest target."""


def wanted(meminfo: str) -> int:
    """Bytes to allocate, given the text of /proc/meminfo. Zero or less: none."""
    kilobytes = {line.split(":")[0]: int(line.split()[1]) for line in meminfo.splitlines() if line}
    return (kilobytes["MemAvailable"] - kilobytes["MemTotal"] // _LEFT) * 1024


def main() -> None:
    held: list[mmap.mmap] = []
    ready = False
    while True:
        with open("/proc/meminfo", encoding="ascii") as file:
            more = wanted(file.read())
        if more >= mmap.PAGESIZE:
            # MAP_POPULATE, because untouched pages use no memory.
            flags = mmap.MAP_PRIVATE | mmap.MAP_ANONYMOUS | mmap.MAP_POPULATE
            held.append(mmap.mmap(-1, min(more, _CHUNK), flags=flags))
            continue
        if not ready:
            ready = True
            with socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM) as systemd:
                systemd.sendto(b"READY=1", os.environ["NOTIFY_SOCKET"])
        time.sleep(0.2)


if __name__ == "__main__":
    main()
