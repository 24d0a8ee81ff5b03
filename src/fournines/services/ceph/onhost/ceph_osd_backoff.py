"""Keeps an OSD down after repeated aborts, until the monitors have marked it out.

An OSD aborts on a disk error. With a half-dead disk it would otherwise flap for ever, and each flap pauses I/O.
systemd's start limit does not fit: it also counts the starts that fail while the monitors are down, and never ends.
"""

import sys
from collections.abc import Sequence
from pathlib import Path

from fournines.polling import wait_until

ABORTS = "/run/ceph/osd.{}.aborts"
"""The unit appends a line of /proc/uptime for each abort."""
LIMIT, WINDOW_S = 3, 1800
FIRST_HOLD_S, MAX_HOLD_S = 900, 86400
"""The first exceeds `mon_osd_down_out_interval`."""


def held_until(aborts: Sequence[float]) -> float:
    """`LIMIT` aborts within `WINDOW_S` begin a hold. An abort within `WINDOW_S` of a hold's end doubles it."""
    hold = until = 0.0
    for index, at in enumerate(aborts):
        if hold and at - until < WINDOW_S:
            hold = min(2 * hold, MAX_HOLD_S)
        else:
            hold = FIRST_HOLD_S if index + 1 >= LIMIT and at - aborts[index + 1 - LIMIT] < WINDOW_S else 0
        until = at + hold if hold else 0
    return until


def seconds_left(number: str) -> float:
    try:
        aborts = [float(line.split()[0]) for line in Path(ABORTS.format(number)).read_text().splitlines()]
    except FileNotFoundError:
        return 0
    return max(0, held_until(aborts) - float(Path("/proc/uptime").read_text().split()[0]))


def wait(number: str) -> None:
    """Exits before the unit's start timeout if the hold lasts longer; systemd then tries again."""
    if left := seconds_left(number):
        print(f"osd.{number} aborted repeatedly and stays down for {left:.0f} s. Check its disk.", flush=True)
        print(f"To start it now: rm {ABORTS.format(number)}", flush=True)
        if not wait_until(lambda: not seconds_left(number), 200, 1):
            sys.exit(1)
