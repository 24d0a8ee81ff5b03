"""Finds the failing units of a host, and the reasons in their journals."""

from __future__ import annotations

import re
from collections.abc import Iterable

from fournines.deploy.agent import programs, restarts
from fournines.deploy.agent.channel import Channel
from fournines.deploy.agent.checks import has_dead_disk
from fournines.deploy.agent.machine import Data, Machine

LINES = 8
_ERROR = re.compile(r"error|critical|fatal|exception|panic|alert|fail|denied|refused|cannot|unable", re.IGNORECASE)
_OSLO = re.compile(r"^\d{4}-\d\d-\d\d [\d:.]+ \d+ ")
"""The timestamp and process id that start each log line of an OpenStack daemon."""
_TRACE = re.compile(
    r"(?:[A-Z]+ [\w.]+(?: |$)(?:\[[^\]]*\] )?)?(?:\s|$|Traceback \(|During handling of|The above exception)"
)
_ROUTINE = re.compile(
    r"(?:DEBUG|INFO) |(?:Start|Stopp)(?:ing|ed) \S+\.service|Failed to start \S+\.service"
    r"|\S+\.service: (?:Scheduled restart|Consumed|Failed with result 'exit-code'|Deactivated)"
)


def diagnose(machine: Machine, request: Data, channel: Channel) -> Data:
    """{units: [{name, problem, looping, journal}]}: `watched` units that are failed, starting or in a restart loop."""
    found = restarts.states((name for name, *_ in request["watched"]), timeout=60)
    looping = restarts.loops(found)
    units: list[Data] = []
    for name, state in found.items():
        if (name in looping or state["ActiveState"] in ("failed", "activating")) and not has_dead_disk(
            name, request["watched"]
        ):
            problem = looping.get(name) or "{} is {ActiveState} ({SubState})".format(name, **state)
            units.append(
                {"name": name, "problem": problem, "looping": name in looping, "journal": journal_excerpt(name)}
            )
    return {"units": units}


def journal_excerpt(name: str) -> list[str]:
    """The last meaningful lines of a unit's journal. Reads 400, since one traceback can take 100."""
    argv = ["journalctl", "-u", name, "-n", "400", "--no-pager", "-o", "cat"]
    return meaningful(programs.execute(argv, timeout=15).out.splitlines())


def meaningful(journal: Iterable[str]) -> list[str]:
    """The last `LINES` distinct lines, without stack frames and routine messages; only errors, if any were logged."""
    distinct: dict[str, str] = {}
    for line in journal:
        text = _OSLO.sub("", line.rstrip())
        if not _TRACE.match(text) and not _ROUTINE.match(text):
            # Each restart logs the same lines with different times and ids.
            normalized = re.sub(r"req-\S+|\d+", "", text)
            distinct.pop(normalized, None)
            distinct[normalized] = programs.head(text, 400)
    lines = list(distinct.values())
    errors = [text for text in lines if _ERROR.search(text)]
    logged = any(not re.match(r"\S+\.service: ", text) for text in errors)
    return (errors if logged else lines)[-LINES:]
