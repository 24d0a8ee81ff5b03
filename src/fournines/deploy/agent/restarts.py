"""Detects restart loops. A daemon that keeps crashing is `active` for part of each cycle.

NRestarts counts every automatic restart since the last manual start, however old, so it only selects the candidates.
The length of each run comes from systemd's journal entries. A unit whose latest runs were short is in a loop until its
current run has clearly outlasted them. A unit that never restarted costs no wait and no journal query.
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
"""Loop thresholds: (consecutive runs that crashed, maximum seconds of each run)."""
KILLS = (3, 60.0)
"""The threshold when some of the runs ended by SIGKILL, as from a drill or an operator."""
_MARGIN_S = 30.0
_PROPERTIES = "Id,ActiveState,SubState,NRestarts,ActiveEnterTimestampMonotonic"
_TIMEOUT_S = 5.0
"""For systemd and for the journal. Short, so that `status` does not report an overloaded host as unreachable."""


class Run(NamedTuple):
    """One run that has ended."""

    seconds: float
    """Time that the unit was active; 0 if its start failed."""
    killed: bool


def states(units: Iterable[str], timeout: float = _TIMEOUT_S) -> dict[str, dict[str, str]]:
    """Unit states by name; `ceph-osd@*.service` expands to its instances. Empty if systemd does not respond."""
    names = sorted(set(units))
    if not names:
        return {}
    result = programs.execute(["systemctl", "show", "-p", _PROPERTIES, "--", *names], timeout=timeout)
    blocks = (
        dict(line.split("=", 1) for line in each.splitlines() if "=" in line) for each in result.out.split("\n\n")
    )
    return {block["Id"]: block for block in blocks if "Id" in block}


def loops(found: dict[str, dict[str, str]]) -> dict[str, str]:
    """Unit -> message, for each unit in `found` (from `states`) that is in a restart loop."""
    deadline = time.monotonic() + _TIMEOUT_S
    messages: dict[str, str] = {}
    for name, state in found.items():
        restarts = int(state.get("NRestarts") or 0)
        # The counter increases only after the restart delay.
        ended = restarts + (state.get("SubState") == "auto-restart")
        active = state.get("ActiveState") in ("active", "reloading", "refreshing")
        if not ended or not (active or state.get("ActiveState") == "activating"):
            continue
        uptime = time.monotonic() - int(state.get("ActiveEnterTimestampMonotonic") or 0) / 1e6 if active else 0.0
        if uptime > CRASHES[-1][1] + _MARGIN_S:
            continue
        runs = _journal_runs(name, deadline)[-ended:]
        # Without a journal, decide by the counter alone.
        if looping(runs, uptime) if runs else ended >= KILLS[0] and uptime < _MARGIN_S:
            now = f"up for {uptime:.0f} s" if active else state.get("SubState")
            messages[name] = f"{name} is in a restart loop (NRestarts={restarts}, {now})"
    return messages


def looping(runs: Sequence[Run], uptime: float) -> bool:
    """`runs`: earlier runs, oldest first. `uptime`: seconds of the current run; 0 if the unit is not active."""
    for count, limit in (*CRASHES, KILLS):
        last = runs[-count:]
        if len(last) < count or ((count, limit) != KILLS and any(run.killed for run in last)):
            continue
        longest = max(run.seconds for run in last)
        # If every start failed, becoming active is enough to end the loop.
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
    result = programs.execute(argv, timeout=max(0.1, deadline - time.monotonic()))
    try:
        return runs_of(json.loads(line) for line in result.out.splitlines())
    except (ValueError, KeyError):
        return []
