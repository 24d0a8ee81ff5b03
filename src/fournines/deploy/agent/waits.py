"""Wait for a check; run a step and wait for what it should bring about."""

from __future__ import annotations

import time
from collections.abc import Callable, Iterable

from fournines.deploy.agent import programs, restarts
from fournines.deploy.agent.checks import evaluate
from fournines.deploy.agent.line import Line
from fournines.deploy.agent.machine import Data, Machine
from fournines.deploy.agent.ports import holders
from fournines.deploy.agent.programs import head, tail
from fournines.deploy.agent.units import last_lines, read_stamps

_LAST_S = 10.0
_HOPELESS_EVERY_S = 20.0


def wait_for(check: Data, bound: float, line: Line, hopeless: Callable[[], bool] = bool) -> Data:
    """Evaluate until it holds or `bound` seconds are over. Gives up early when nobody reads any more, or when it is
    `hopeless`, which is asked now and then."""
    began = asked = time.monotonic()
    last: Data = {"ok": False, "seen": "", "seconds": 0.0}
    pause = 0.1
    with line.beating(lambda: head(str(last["seen"]), 500)):
        while True:
            # The last one has time to say what is lacking: that is what people are told.
            last = evaluate(check, max(_LAST_S, bound - (time.monotonic() - began)))
            spent = time.monotonic() - began
            over = last["ok"] or spent >= bound or line.gone
            if not over and time.monotonic() - asked >= _HOPELESS_EVERY_S:
                over, asked = hopeless(), time.monotonic()
            if over:
                return {"ok": last["ok"], "seen": last["seen"], "seconds": round(spent, 3)}
            time.sleep(min(pause, bound - spent))
            pause = min(0.5, pause * 1.5)


def wait(machine: Machine, request: Data, line: Line) -> Data:
    """{ok, seen, seconds, holders}: who has a port that one of `units` cannot get. An answer of such a one is none:
    a foreign process that accepts connections looks like a service that serves."""
    check, units = request["check"], list(request.get("units", ()))

    def holding(failing: Iterable[str]) -> list[Data]:
        journal = [each for name in failing for each in last_lines(name)]
        return holders(journal, check, {*units, *read_stamps(machine)})

    def locked_out() -> bool:
        """A unit is in a restart loop, and a foreign process has its port."""
        looping = restarts.loops(restarts.states(units))
        return bool(looping and holding(looping))

    result = wait_for(check, float(request["bound"]), line, locked_out)
    taken = holding(() if result["ok"] else units)
    return {**result, "ok": result["ok"] and not taken, "holders": taken}


def run(machine: Machine, request: Data, line: Line) -> Data:
    """A step. The lock keeps a repeated run from doing it beside the run that was killed."""
    command, done = request["command"], request["done"]
    with machine.lock("step " + request["name"], line):
        first = evaluate(done)
        if first["ok"]:
            return {"skipped": True, "exit": 0, "stdout": "", "stderr": "", "seconds": 0.0, "done": first}
        began = time.monotonic()
        with line.beating(lambda: "running"):
            ran = programs.execute(list(command["argv"]), command["stdin"], float(command["timeout"]))
        seconds = round(time.monotonic() - began, 3)
        # A run that failed halfway last time may fail now because all is there: the check decides.
        after = wait_for(done, float(request["bound"]), line) if ran.exit == 0 else evaluate(done)
        out, err = ("", "") if command["secret"] and ran.exit == 0 else (tail(ran.out), tail(ran.err))
        return {"skipped": False, "exit": ran.exit, "stdout": out, "stderr": err, "seconds": seconds, "done": after}
