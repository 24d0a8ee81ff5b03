"""Detects restart loops: a daemon that keeps crashing is `active` for part of each round.

NRestarts counts every automatic restart since the last manual start, however long ago, so it only says where to look.
How long the runs lasted is in systemd's journal entries. A unit whose latest runs were short is in a loop until its
current run has clearly outlasted them. A unit that was never restarted costs no wait and no look at the journal.
"""

from __future__ import annotations

import json
import time
from collections.abc import Iterable, Sequence
from typing import NamedTuple

from fournines.deploy.agent import programs
from fournines.deploy.agent.machine import Data

STARTED = "39f53479d3a045ac8e11786248231fbf"
EXITED = "98e322203f7a4ed290d09fe03c09fe15"
FAILED = "d9b373ed55a64feb8242e02dbe79a49c"
SUCCEEDED = "7ad2d189f7e94e70a38c781354912448"
"""MESSAGE_IDs of systemd's catalog."""
CRASHES = ((1, 30.0), (2, 60.0), (3, 300.0))
"""A loop: so many consecutive runs that ended by themselves, each within so many seconds."""
KILLS = (3, 60.0)
"""The same where SIGKILL ended some of them, as a drill or an operator does."""
_MARGIN_S = 30.0
_SHOWN = "Id,ActiveState,SubState,NRestarts,ActiveEnterTimestampMonotonic"
_BOUND_S = 5.0
"""For systemd, and for the journal: `status` must not take an overloaded host for unreachable."""


class Run(NamedTuple):
    """One run that has ended."""

    seconds: float
    """For which it was active; 0 when its start failed."""
    killed: bool


def states(units: Iterable[str], timeout: float = _BOUND_S) -> dict[str, dict[str, str]]:
    """By name; `ceph-osd@*.service` stands for its instances. Empty when systemd does not answer."""
    names = sorted(set(units))
    if not names:
        return {}
    ran = programs.execute(["systemctl", "show", "-p", _SHOWN, "--", *names], timeout=timeout)
    blocks = (dict(line.split("=", 1) for line in each.splitlines() if "=" in line) for each in ran.out.split("\n\n"))
    return {block["Id"]: block for block in blocks if "Id" in block}


def loops(found: dict[str, dict[str, str]]) -> dict[str, str]:
    """Unit -> what to tell, of those among these `states` that are in a restart loop."""
    deadline = time.monotonic() + _BOUND_S
    told: dict[str, str] = {}
    for name, state in found.items():
        restarts = int(state.get("NRestarts") or 0)
        # The counter goes up only when the pause before the restart is over.
        ended = restarts + (state.get("SubState") == "auto-restart")
        active = state.get("ActiveState") in ("active", "reloading", "refreshing")
        if not ended or not (active or state.get("ActiveState") == "activating"):
            continue
        uptime = time.monotonic() - int(state.get("ActiveEnterTimestampMonotonic") or 0) / 1e6 if active else 0.0
        if uptime > CRASHES[-1][1] + _MARGIN_S:
            continue
        runs = _journal_runs(name, deadline)[-ended:]
        # Without a journal the counter is all there is.
        if looping(runs, uptime) if runs else ended >= KILLS[0] and uptime < _MARGIN_S:
            now = f"up for {uptime:.0f} s" if active else state.get("SubState")
            told[name] = f"{name} is in a restart loop (NRestarts={restarts}, {now})"
    return told


def looping(runs: Sequence[Run], uptime: float) -> bool:
    """`runs`: the earlier ones, oldest first. `uptime`: of the current one; 0 when the unit is not active."""
    for count, limit in (*CRASHES, KILLS):
        last = runs[-count:]
        if len(last) < count or ((count, limit) != KILLS and any(run.killed for run in last)):
            continue
        longest = max(run.seconds for run in last)
        # A unit that never got through its start has outlasted those runs as soon as it is active.
        outlasted = longest + min(longest / 2 + 2, _MARGIN_S) if longest else 0
        if longest < limit and uptime <= outlasted:
            return True
    return False


def runs_of(entries: Iterable[Data]) -> list[Run]:
    """From systemd's journal entries about one unit, oldest first."""
    runs: list[Run] = []
    began: float | None = None
    sigkill = False
    for entry in entries:
        kind, at = entry.get("MESSAGE_ID"), int(entry["__MONOTONIC_TIMESTAMP"]) / 1e6
        if kind == STARTED:
            began = at
        elif kind == EXITED:
            sigkill = sigkill or (entry.get("EXIT_CODE"), entry.get("EXIT_STATUS")) == ("killed", "9")
        elif kind in (FAILED, SUCCEEDED):
            # The OOM killer sends SIGKILL too, with the result oom-kill.
            runs.append(Run(0.0 if began is None else at - began, sigkill and entry.get("UNIT_RESULT") == "signal"))
            began, sigkill = None, False
    return runs


def _journal_runs(name: str, deadline: float) -> list[Run]:
    kinds = [f"MESSAGE_ID={kind}" for kind in (STARTED, EXITED, FAILED, SUCCEEDED)]
    argv = ["journalctl", "--boot", "--lines=40", "--output=json", "--no-pager", "_PID=1", f"UNIT={name}", *kinds]
    ran = programs.execute(argv, timeout=max(0.1, deadline - time.monotonic()))
    try:
        return runs_of(json.loads(line) for line in ran.out.splitlines())
    except (ValueError, KeyError):
        return []
