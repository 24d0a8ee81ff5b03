"""The `wait` and `run` operations: poll a check; run a step and wait for its result."""

from __future__ import annotations

import time
from collections.abc import Callable, Iterable

from fournines.deploy.agent import programs, restarts
from fournines.deploy.agent.channel import Channel
from fournines.deploy.agent.checks import evaluate
from fournines.deploy.agent.machine import Data, Machine
from fournines.deploy.agent.ports import holders
from fournines.deploy.agent.programs import head, tail
from fournines.deploy.agent.units import last_lines, read_stamps

_MIN_ATTEMPT_S = 10.0
_MAX_PAUSE_S = 4.0
_PAUSE_FACTOR = 5
"""After a slow check, the pause may be this multiple of its time instead."""
_ABORT_CHECK_S = 20.0


def wait_for(
    check: Data, bound: float, channel: Channel, should_abort: Callable[[], bool] = bool, *, backoff: bool = False
) -> Data:
    """Poll the check until it passes or `bound` seconds have elapsed.

    Stops early if the operator disconnects, or if `should_abort`, which is called periodically, returns true. With
    `backoff`, an attempt that times out doubles the next one's timeout: on a busy host every attempt may be that slow.
    """
    began = abort_checked = time.monotonic()
    last: Data = {"ok": False, "seen": "", "seconds": 0.0}
    pause = 0.1
    with channel.heartbeat(lambda: head(str(last["seen"]), 500)):
        while True:
            # Give even the last attempt time to finish: its output goes into the error message.
            last = evaluate(check, max(_MIN_ATTEMPT_S, bound - (time.monotonic() - began)))
            if backoff and last["seconds"] >= check["timeout"]:
                check = {**check, "timeout": 2 * check["timeout"]}
            spent = time.monotonic() - began
            finished = last["ok"] or spent >= bound or channel.closed
            if not finished and time.monotonic() - abort_checked >= _ABORT_CHECK_S:
                finished, abort_checked = should_abort(), time.monotonic()
            if finished:
                return {"ok": last["ok"], "seen": last["seen"], "seconds": round(spent, 3)}
            # Checks compete for CPU with what they wait for. Slowing down adds at most a tenth to a long wait.
            # Niceness does not help on a real host, where logind's slice gets half of a busy CPU.
            longest = max(_MAX_PAUSE_S, _PAUSE_FACTOR * last["seconds"])
            time.sleep(min(max(pause, min(spent / 10, longest)), bound - spent))
            pause = min(0.5, pause * 1.5)


def wait(machine: Machine, request: Data, channel: Channel) -> Data:
    """{ok, seen, seconds, holders}. `holders`: foreign processes on a port that one of `units` needs.

    A holder fails the check, since any process that accepts connections would otherwise pass for the service.
    """
    check, units = request["check"], list(request.get("units", ()))

    def port_holders(failing: Iterable[str]) -> list[Data]:
        journal = [each for name in failing for each in last_lines(name)]
        return holders(journal, check, {*units, *read_stamps(machine)})

    def port_blocked() -> bool:
        """Whether a unit is in a restart loop while a foreign process holds its port."""
        looping = restarts.loops(restarts.states(units))
        return bool(looping and port_holders(looping))

    result = wait_for(check, float(request["bound"]), channel, port_blocked, backoff=check["kind"] == "command")
    taken = port_holders(() if result["ok"] else units)
    return {**result, "ok": result["ok"] and not taken, "holders": taken}


def run(machine: Machine, request: Data, channel: Channel) -> Data:
    """Run a step. The lock keeps it from running concurrently with the same step of a killed run."""
    command, done = request["command"], request["done"]
    with machine.lock("step " + request["name"], channel):
        first = evaluate(done)
        if first["ok"]:
            return {"skipped": True, "exit": 0, "stdout": "", "stderr": "", "seconds": 0.0, "done": first}
        began = time.monotonic()
        with channel.heartbeat(lambda: "running"):
            ran = programs.execute(list(command["argv"]), command["stdin"], float(command["timeout"]))
        seconds = round(time.monotonic() - began, 3)
        # After an interrupted run the command may fail because its work is already done, so the check decides.
        after = wait_for(done, float(request["bound"]), channel, backoff=True) if ran.exit == 0 else evaluate(done)
        out, err = ("", "") if command["secret"] and ran.exit == 0 else (tail(ran.out), tail(ran.err))
        return {"skipped": False, "exit": ran.exit, "stdout": out, "stderr": err, "seconds": seconds, "done": after}
