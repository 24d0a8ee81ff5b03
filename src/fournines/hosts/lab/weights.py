"""Who gets the cores while a lab fills them. Real hosts bring their own, so what one does takes nothing from another.

this machine
├── any process, the kernel's threads among them     1
└── a lab                                            `of_lab`
    ├── a host                                       `of_host`
    ├── a host that boots                            a quarter of that (`machine.py`)
    ├── one that a drill has put out of service      the same
    └── who looks at hosts while clients ask         `SPARING`
"""

from __future__ import annotations

import re
from collections.abc import Collection

SPARING = 0.25
"""No more than any host that boots."""

_SINGLE_RUNQUEUE = (7, 3)
"""The first Linux on which it was seen ("sched/eevdf: Move to a single runqueue")."""


def of_lab(kernel: str) -> int:
    """Beside one process, on the Linux of that release, as `uname -r` says it.

    Where the scheduler chooses a cgroup and then one of its threads, 1: with 8 the kernel's own threads waited 77 ms
    instead of 8, again and again for each write on its way to the disk. With a single runqueue a thread has its
    fraction of the lab's weight, and fractions of 1 are too small to keep hosts apart: beside a host that gave way, and
    loaded 14 programs, Keystone answered after 1.0 s instead of 0.04; with 4 or more within 0.1 s.
    """
    return 8 if tuple(map(int, re.findall(r"\d+", kernel)[:2])) >= _SINGLE_RUNQUEUE else 1


def of_host(roles: Collection[str]) -> int:
    """Beside the lab's other hosts. Packets need little, at once. A controller needs four times what a storage host
    does, and an emulated guest much too. Disks that recover take all that they are given: beside busy loops on three
    storage hosts tokens took 6 to 10 s with even shares, and 0.3 to 0.5 s with these.
    """
    return 3 if {"control", "compute"} & {*roles} else 4 if "network" in roles else 1


def loads_late(roles: Collection[str]) -> bool:
    """Whether the host gives way until it is calm: systemd calls Neutron's agents started half a minute before they
    have loaded. A controller is never calm."""
    return "control" not in roles and bool({"compute", "network"} & {*roles})
