"""`step_clock.py FILE SECONDS` steps this host's clock. `step_clock.py FILE back` undoes the step.

FILE stores the original offset from CLOCK_MONOTONIC_RAW, which neither the step nor NTP's slewing changes. Without
FILE there is nothing to undo.
"""

from __future__ import annotations

import os
import sys
import time

_NS = 1_000_000_000


def main(file: str, how: str) -> None:
    if how != "back":
        ahead = time.clock_gettime_ns(time.CLOCK_REALTIME) - time.clock_gettime_ns(time.CLOCK_MONOTONIC_RAW)
        with open(file, "x", encoding="ascii") as state:
            state.write(str(ahead))
        step = int(how) * _NS
    elif os.path.exists(file):
        with open(file, encoding="ascii") as state:
            ahead = int(state.read())
        os.unlink(file)
        step = 0
    else:
        return
    time.clock_settime_ns(time.CLOCK_REALTIME, time.clock_gettime_ns(time.CLOCK_MONOTONIC_RAW) + ahead + step)


if __name__ == "__main__":
    main(*sys.argv[1:])
