"""CPU weights for a saturated machine. They approximate real hosts, which do not compete for each other's CPUs.

this machine
├── any process, including kernel threads            1
└── a lab                                            `of_lab`
    ├── a host                                       `of_host`
    ├── a booting host                               a quarter of that (`throttle.py`)
    ├── a host that a drill took out of service      the same
    └── inspection of hosts during measurements      `SPARING`
"""

from __future__ import annotations

import re
from collections.abc import Collection

SPARING = 0.25
"""At most the weight of any booting host."""

_SINGLE_RUNQUEUE = (7, 3)
"""The first Linux version seen with "sched/eevdf: Move to a single runqueue"."""


def of_lab(kernel: str) -> int:
    """A lab's weight relative to one process, for the kernel release that `uname -r` prints.

    With hierarchical runqueues it is 1: at 8, kernel threads waited 77 ms instead of 8 ms, repeatedly for each disk
    write. With a single runqueue each thread gets a fraction of the lab's weight, and fractions of 1 are too small to
    isolate hosts: beside a low-weight host that was loading 14 programs, Keystone responded in 1.0 s instead of 0.04 s;
    at 4 or more, within 0.1 s.
    """
    return 8 if tuple(map(int, re.findall(r"\d+", kernel)[:2])) >= _SINGLE_RUNQUEUE else 1


def of_host(roles: Collection[str]) -> int:
    """A host's weight relative to the lab's other hosts.

    Packet forwarding needs little CPU but low latency. A controller needs four times as much as a storage host, and
    emulated guests need much too. Ceph recovery uses all it can get: with busy loops on three storage hosts, tokens
    took 6 to 10 s with equal weights and 0.3 to 0.5 s with these.
    """
    return 3 if {"control", "cell", "compute"} & {*roles} else 4 if "network" in roles else 1


def loads_late(roles: Collection[str]) -> bool:
    """Whether the boot weight lasts until the host is idle: systemd reports Neutron's agents as started half a minute
    before they finish loading. A controller is never idle."""
    return "control" not in roles and bool({"compute", "network"} & {*roles})
