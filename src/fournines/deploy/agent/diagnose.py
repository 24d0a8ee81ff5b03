"""Which units of a host are failing, and what their journals say about why."""

from __future__ import annotations

import re
from collections.abc import Iterable

from fournines.deploy.agent import programs, restarts
from fournines.deploy.agent.checks import excused
from fournines.deploy.agent.line import Line
from fournines.deploy.agent.machine import Data, Machine

LINES = 8
_ERROR = re.compile(r"error|critical|fatal|exception|panic|alert|fail|denied|refused|cannot|unable", re.IGNORECASE)
_OSLO = re.compile(r"^\d{4}-\d\d-\d\d [\d:.]+ \d+ ")
"""Time and process id, before each line of an OpenStack daemon."""
_TRACE = re.compile(
    r"(?:[A-Z]+ [\w.]+(?: |$)(?:\[[^\]]*\] )?)?(?:\s|$|Traceback \(|During handling of|The above exception)"
)
_ROUTINE = re.compile(
    r"(?:DEBUG|INFO) |(?:Start|Stopp)(?:ing|ed) \S+\.service|Failed to start \S+\.service"
    r"|\S+\.service: (?:Scheduled restart|Consumed|Failed with result 'exit-code'|Deactivated)"
)


def diagnose(machine: Machine, request: Data, line: Line) -> Data:
    """{units: [{name, problem, looping, journal}]} of those `watched` that are in a restart loop, have failed or are
    still starting."""
    found = restarts.states((name for name, *_ in request["watched"]), timeout=60)
    looping = restarts.loops(found)
    units: list[Data] = []
    for name, state in found.items():
        if (name in looping or state["ActiveState"] in ("failed", "activating")) and not excused(
            name, request["watched"]
        ):
            problem = looping.get(name) or "{} is {ActiveState} ({SubState})".format(name, **state)
            units.append({"name": name, "problem": problem, "looping": name in looping, "journal": reasons(name)})
    return {"units": units}


def reasons(name: str) -> list[str]:
    """The last meaningful lines of a unit's journal. A traceback alone can be a hundred."""
    argv = ["journalctl", "-u", name, "-n", "400", "--no-pager", "-o", "cat"]
    return meaningful(programs.execute(argv, timeout=15).out.splitlines())


def meaningful(journal: Iterable[str]) -> list[str]:
    """The last `LINES` distinct lines, without stack frames and routine; only errors where the daemon logged any."""
    kept: dict[str, str] = {}
    for line in journal:
        text = _OSLO.sub("", line.rstrip())
        if not _TRACE.match(text) and not _ROUTINE.match(text):
            # Each round of a loop says the same with other times and ids.
            alike = re.sub(r"req-\S+|\d+", "", text)
            kept.pop(alike, None)
            kept[alike] = programs.head(text, 400)
    lines = list(kept.values())
    errors = [text for text in lines if _ERROR.search(text)]
    logged = any(not re.match(r"\S+\.service: ", text) for text in errors)
    return (errors if logged else lines)[-LINES:]
