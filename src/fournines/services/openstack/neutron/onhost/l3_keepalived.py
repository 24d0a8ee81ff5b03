"""Finds the keepalived process of each HA router on this host, and fails routers over by stopping it."""

import contextlib
import os
import signal
from collections.abc import Iterable
from pathlib import Path

CONFIGURATIONS = Path("/var/lib/neutron/ha_confs")
"""For each router, the L3 agent has `ID.pid.keepalived` and `ID/state` (`primary` or `backup`) here."""


def is_keepalived(cmdline: bytes, router: str) -> bool:
    """Whether this command line is the router's keepalived. A PID file is stale after a power loss."""
    words = cmdline.split(b"\0")
    return os.path.basename(words[0]) == b"keepalived" and any(router.encode() in word for word in words[1:])


def keepalived(router: str) -> "int | None":
    """The PID of the router's keepalived, or None if it is not running."""
    with contextlib.suppress(OSError, ValueError):
        pid = int((CONFIGURATIONS / f"{router}.pid.keepalived").read_text())
        if is_keepalived(Path(f"/proc/{pid}/cmdline").read_bytes(), router):
            return pid
    return None


def primaries() -> "list[str]":
    """The routers whose keepalived runs, and last reported that it is active."""
    found: list[str] = []
    for state in sorted(CONFIGURATIONS.glob("*/state")):
        with contextlib.suppress(FileNotFoundError):
            if state.read_text().strip() == "primary" and keepalived(state.parent.name):
                found.append(state.parent.name)
    return found


def resign(routers: "Iterable[str]") -> "list[str]":
    """Stops the keepalived of each router, and returns the routers that had one.

    On SIGTERM keepalived sends a VRRP priority-0 advertisement, so a backup takes over after its skew time (0.8
    advertisement intervals) instead of three intervals. The L3 agent restarts keepalived (`neutron_l3_agent.py`), which
    then stays a backup because of `nopreempt`.
    """
    stopped: list[str] = []
    for router in routers:
        if (pid := keepalived(router)) is not None:
            with contextlib.suppress(ProcessLookupError):
                os.kill(pid, signal.SIGTERM)
                stopped.append(router)
    return stopped
