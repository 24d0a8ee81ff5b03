"""Start, restart, reload and stop units."""

from __future__ import annotations

import contextlib
import time

from fournines.deploy.agent import programs
from fournines.deploy.agent.channel import Channel
from fournines.deploy.agent.diagnose import journal_excerpt
from fournines.deploy.agent.machine import Data, Machine
from fournines.deploy.agent.ports import holders
from fournines.deploy.agent.programs import Result
from fournines.deploy.agent.units import (
    RUNNING,
    UNIT_ACTIONS,
    fresh_stamps,
    is_stale,
    last_lines,
    read_stamps,
    reload_key,
    save_stamps,
    started_after,
    unit_states,
)

_TRY_RESTART = "try-restart"
"""The restart of a managed unit, which Pacemaker may stop at any time."""
ATTEMPTS = 3
"""Start attempts for a unit; the last must succeed."""


def units(machine: Machine, request: Data, channel: Channel) -> Data:
    """Each of `units` is {name, action, reads, reload_reads}, and optionally `managed`.

    `did` maps each unit to the action taken, to `already` if there was nothing to do, or to `stale` if a start found
    it running with outdated files, which is left to the rolling restart.
    """
    wanted: list[Data] = request["units"]
    timeout = float(request["timeout"])
    with contextlib.ExitStack() as stack:
        for unit in sorted(wanted, key=lambda unit: unit["name"]):
            stack.enter_context(machine.lock("unit " + unit["name"], channel))
        states, stamps = unit_states([unit["name"] for unit in wanted]), read_stamps(machine)
        did: dict[str, str] = {}
        fresh: dict[str, dict[str, str | None]] = {}
        failed: list[Data] = []
        for unit in wanted:
            name = unit["name"]
            # A reload rereads only some of the files.
            reads = fresh_stamps(machine, unit, {})
            fresh[name] = {key: reads[key] for key in reads if unit["action"] != "reload" or key == reload_key(name)}
            old = any(is_stale(stamps, reads, key) for key in fresh[name])
            did[name] = choose_action(machine, unit, states[name], not old)
            if unit["action"] == "stop":
                # Drop its stamps: if it runs again, nines did not start it.
                fresh[name] = dict.fromkeys(reads)
        # These were started after their files were written, perhaps by a step: only the stamp is missing.
        save_stamps(machine, stamps, [fresh[name] for name in did if did[name] == "already"], channel)
        for action in (*UNIT_ACTIONS, _TRY_RESTART):
            names = [name for name, chosen in did.items() if chosen == action]
            if not names:
                continue
            broken = [name for name in names if states[name].get("ActiveState") == "failed"]
            if broken and action != "stop":
                programs.execute(["systemctl", "reset-failed", "--", *broken], timeout=30)
            with channel.heartbeat(lambda a=action, n=names: "{} {}".format(a, " ".join(n))):
                result = run_action(action, names, timeout)
            bad = unit_failures(names, action, result)
            failed += [
                failure_report(name, action, result, timeout, request.get("check") or {}, {*stamps, *states})
                for name in bad
            ]
            save_stamps(machine, stamps, [fresh[name] for name in names if name not in bad], channel)
    return {"did": {name: action.removeprefix("try-") for name, action in did.items()}, "failed": failed}


def choose_action(machine: Machine, unit: Data, state: dict[str, str], is_fresh: bool) -> str:
    active, action = state.get("ActiveState", "inactive"), unit["action"]
    reads: list[str] = [*unit["reads"], *unit["reload_reads"]]
    runs = active in RUNNING
    if action == "stop":
        return "stop" if runs else "already"
    if action == "reload":
        return "already" if is_fresh or not runs else "reload"
    if unit.get("managed"):
        return _TRY_RESTART if runs and not started_after(machine, state, unit["reads"]) else "already"
    if not runs:
        return "start"
    if active == "activating":
        # Join a start in progress, unless it began with outdated files.
        return "start" if started_after(machine, state, reads) else "restart"
    if is_fresh or (action == "start" and started_after(machine, state, reads)):
        return "already"
    return "stale" if action == "start" else "restart"


def run_action(action: str, names: list[str], timeout: float) -> Result:
    """Run `systemctl ACTION`, and follow systemd's automatic restarts for up to `ATTEMPTS` starts.

    All units start at once when a host boots, so one may fail at first because a dependency is not up yet.
    """
    end = time.monotonic() + timeout
    result = programs.execute(["systemctl", action, "--", *names], timeout=timeout)
    for _ in range(ATTEMPTS - 1):
        if result.exit in (0, None) or action not in ("start", "restart"):
            break
        states = {name: state.get("ActiveState") for name, state in unit_states(names).items()}
        retry = [name for name in names if states[name] == "activating"]
        if not retry or not all(states[name] in RUNNING for name in names):
            break
        result = programs.execute(["systemctl", "start", "--", *retry], timeout=max(0.1, end - time.monotonic()))
    return result


def unit_failures(names: list[str], action: str, result: Result) -> list[str]:
    states = unit_states(names)
    if action == "stop":
        return [name for name in names if states[name].get("ActiveState") in RUNNING]
    down = [name for name in names if states[name].get("ActiveState") not in RUNNING]
    if action == _TRY_RESTART and result.exit == 0:
        return []
    if result.exit == 0 or down:
        return down
    # An error although no unit is down: a failed reload, or a start that timed out.
    return [name for name in names if action == "start" and states[name].get("ActiveState") != "active"] or names


def failure_report(name: str, action: str, result: Result, timeout: float, check: Data, own: set[str]) -> Data:
    """{name, action, said, journal, holders}: systemctl's message, a journal excerpt, and foreign port holders."""
    if result.exit is None:
        said = f"timed out after {timeout:g} s"
    elif result.exit == 0:
        said = "the unit exited immediately"
    else:
        said = result.message()
    journal = last_lines(name)
    taken = holders(journal, check, own) if action != "stop" else []
    return {"name": name, "action": action, "said": said, "journal": journal_excerpt(name), "holders": taken}
