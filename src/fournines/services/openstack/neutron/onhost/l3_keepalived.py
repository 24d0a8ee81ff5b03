"""The routers that a network host has ready, each with a keepalived of its own, and how they leave it."""

import contextlib
import os
import signal
from collections.abc import Iterable
from pathlib import Path

CONFIGURATIONS = Path("/var/lib/neutron/ha_confs")
"""Neutron's L3 agent keeps for a router: `ID.pid.keepalived`, and `ID/state`: `primary` or `backup`."""


def is_keepalived(cmdline: bytes, router: str) -> bool:
    """Whether those are the arguments of that router's: a file of process ids outlives a loss of power."""
    words = cmdline.split(b"\0")
    return os.path.basename(words[0]) == b"keepalived" and any(router.encode() in word for word in words[1:])


def keepalived(router: str) -> "int | None":
    """Its process. None: it has none, or that one has just ended."""
    with contextlib.suppress(OSError, ValueError):
        process = int((CONFIGURATIONS / f"{router}.pid.keepalived").read_text())
        if is_keepalived(Path(f"/proc/{process}/cmdline").read_bytes(), router):
            return process
    return None


def say_goodbye(routers: "Iterable[str]") -> "list[str]":
    """Their keepalived ends with an advertisement of priority 0 (SIGTERM): one of the others takes over after its skew
    time, 0.8 of an advertisement's interval, instead of after three missing ones. Neutron's agent starts it again
    (`neutron_l3_agent.py`); configured as BACKUP with nopreempt, it stays what it is then. Returns those that had
    one."""
    told: list[str] = []
    for router in routers:
        if (process := keepalived(router)) is not None:
            with contextlib.suppress(ProcessLookupError):
                os.kill(process, signal.SIGTERM)
                told.append(router)
    return told
