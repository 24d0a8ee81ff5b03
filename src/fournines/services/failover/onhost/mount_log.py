"""Records when this host has a device mounted, whoever mounts it, for the audit `disk-mounted-once`.

    mount_log.py DEVICE FILE

FILE is a JSON array of the latest [first seen, last seen] in Unix time. It is written every second during a mount,
since a power loss leaves no time to record the end.
"""

import contextlib
import json
import os
import select
import sys
import time

from fournines.atomic import write_atomic

KEPT = 100


def mounted(device: str, mountinfo: str) -> bool:
    try:
        number = os.stat(device).st_rdev
    except OSError:
        return False
    return any(line.split()[2] == f"{os.major(number)}:{os.minor(number)}" for line in mountinfo.splitlines())


def save(path: str, periods: "list[list[float]]") -> None:
    write_atomic(path, json.dumps(periods[-KEPT:]))


def main(device: str, path: str) -> None:
    periods: list[list[float]] = []
    with contextlib.suppress(OSError, ValueError), open(path, encoding="ascii") as file:
        periods = json.load(file)
    save(path, periods)
    was = False
    with open("/proc/self/mountinfo", encoding="utf-8", errors="replace") as mounts:
        while True:
            # Both times must lie within the mount: the start is taken after the table is read, the end before.
            before = time.time()
            mounts.seek(0)
            now = mounted(device, mounts.read())
            if now and was:
                periods[-1][1] = before
            elif now:
                periods.append([time.time()] * 2)
            if was := now:
                save(path, periods)
            select.select([], [], [mounts], 1)


if __name__ == "__main__":
    main(*sys.argv[1:])
