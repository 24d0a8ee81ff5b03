"""Questions to the host: is it so, and what was seen?"""

from __future__ import annotations

import contextlib
import fnmatch
import json
import socket
import threading
import time
from collections.abc import Callable
from typing import Any

from fournines.deploy.agent import programs, restarts
from fournines.deploy.agent.disks import dead
from fournines.deploy.agent.machine import Data, Refusal
from fournines.deploy.agent.programs import head
from fournines.deploy.agent.units import unit_states

SEEN = 64 * 1024


def evaluate(check: Data, limit: float = 3600.0) -> Data:
    """{ok, seen, seconds}; never raises, never longer than the check's own timeout or `limit`."""
    seen = started({"": check}, {"": evaluate_run([check], limit)[0]})
    # This is polled: while the check fails anyway, systemd is left alone.
    return (stable({"": check}, seen) if seen[""]["ok"] else seen)[""]


def evaluate_all(checks: dict[str, Data], limit: float) -> dict[str, Data]:
    """The same of each, by name, all at once. What can be answered together is asked once. Restart loops aside:
    see `stable`."""
    runs: dict[str, list[str]] = {}
    for name, check in checks.items():
        alike = {"argv": check["argv"]} if check.get("batch") else {**check, "awaits": "", "watched": ()}
        runs.setdefault(json.dumps(alike, sort_keys=True), []).append(name)
    seen: dict[str, Data] = {}

    def ask(names: list[str]) -> None:
        asked = [checks[name] for name in names]
        if asked[0].get("batch"):
            seen.update(zip(names, evaluate_run(asked, limit), strict=False))
        else:
            seen.update(dict.fromkeys(names, evaluate_run(asked, limit)[0]))

    asking = [threading.Thread(target=ask, args=(names,), daemon=True) for names in runs.values()]
    for thread in asking:
        thread.start()
    for thread in asking:
        thread.join()
    return started(checks, seen)


def evaluate_run(checks: list[Data], limit: float) -> list[Data]:
    """Of one check, or of commands that one run answers; units aside."""
    began, check = time.monotonic(), checks[0]
    timeout = max(0.1, min(max(float(each["timeout"]) for each in checks), limit))
    try:
        answers = check_batch(checks, timeout) if check.get("batch") else [CHECKS[check["kind"]](check, timeout)]
    except (OSError, ValueError, Refusal) as error:
        # ssl.SSLError and socket.timeout are OSErrors.
        answers = [(False, str(error) or type(error).__name__)] * len(checks)
    seconds = round(time.monotonic() - began, 3)
    return [{"ok": ok, "seen": seen, "seconds": seconds} for ok, seen in answers]


def started(checks: dict[str, Data], seen: dict[str, Data]) -> dict[str, Data]:
    """What was seen, but that nothing is well while a unit of it has not started. One that starts again and again is on
    its way, and has not. systemd is asked once for all."""
    well = {name: checks[name]["units"] for name, one in seen.items() if one["ok"] and checks[name]["units"]}
    units = sorted({unit for each in well.values() for unit in each})
    try:
        idle = {
            name: "{} is {ActiveState} ({SubState})".format(name, **state)
            for name, state in unit_states(units).items()
            if state["ActiveState"] not in ("active", "reloading", "refreshing")
        }
    except (OSError, Refusal) as error:
        idle = dict.fromkeys(units, str(error))
    for name, own in well.items():
        if told := dict.fromkeys(idle[unit] for unit in own if unit in idle):
            seen[name].update(ok=False, seen=", ".join(told))
    return seen


def stable(checks: dict[str, Data], seen: dict[str, Data]) -> dict[str, Data]:
    """What was seen, but no check holds while a unit that it watches is in a restart loop."""
    looping = restarts.loops(restarts.states(name for check in checks.values() for name, *_ in check["watched"]))
    for name, check in checks.items():
        own = [unit for unit in looping if any(fnmatch.fnmatchcase(unit, each[0]) for each in check["watched"])]
        if told := [looping[unit] for unit in own if not excused(unit, check["watched"])]:
            before = [] if seen[name]["ok"] else [seen[name]["seen"]]
            # Checks that were answered together share one result.
            seen[name] = {**seen[name], "ok": False, "seen": "; ".join([*told, *before])}
    return seen


def excused(unit: str, watched: list[list[str]]) -> bool:
    """Whether a disk of that unit is dead: its service reports that, and the rest of the cloud goes on."""
    return any(dead(disk) for name, *disks in watched if fnmatch.fnmatchcase(unit, name) for disk in disks)


def check_tcp(check: Data, timeout: float) -> tuple[bool, str]:
    with socket.create_connection((check["address"], check["port"]), timeout):
        return True, "connected"


def check_tls(check: Data, timeout: float) -> tuple[bool, str]:
    import ssl

    context = ssl.create_default_context()
    if check["own"]:
        context.load_cert_chain(check["own"])
    with (
        socket.create_connection((check["address"], check["port"]), timeout) as link,
        context.wrap_socket(link, server_hostname=check["address"]) as secure,
    ):
        shown: Any = secure.getpeercert()
    return True, json.dumps({"not_after": ssl.cert_time_to_seconds(shown["notAfter"]), "serial": shown["serialNumber"]})


def check_command(check: Data, timeout: float) -> tuple[bool, str]:
    ran = programs.execute(list(check["argv"]), check["stdin"], timeout)
    seen = "" if check["secret"] and ran.exit == 0 else head(ran.out, SEEN)
    if not seen and ran.exit != 0:
        seen = f"timed out after {timeout:g} s" if ran.exit is None else ran.said() or f"exit {ran.exit}"
    return ran.exit == 0, seen


def check_batch(checks: list[Data], timeout: float) -> list[tuple[bool, str]]:
    ran = programs.execute(
        list(checks[0]["argv"]), "[{}]".format(",".join(check["stdin"] for check in checks)), timeout
    )
    try:
        answers = [(bool(ok), head(str(seen), SEEN)) for ok, seen in json.loads(ran.out)]
    except ValueError:
        answers = []
    if len(answers) != len(checks):
        why = f"timed out after {timeout:g} s" if ran.exit is None else ran.said() or f"exit {ran.exit}"
        answers = [(False, why)] * len(checks)
    return [(ok, "" if check["secret"] and ok else seen) for check, (ok, seen) in zip(checks, answers, strict=False)]


def check_http(check: Data, timeout: float) -> tuple[bool, str]:
    from urllib.parse import urlsplit

    deadline = time.monotonic() + timeout
    url = urlsplit(str(check["url"]))
    secure = url.scheme == "https"
    host = url.hostname or ""
    with contextlib.ExitStack() as stack:
        link: socket.socket = stack.enter_context(
            socket.create_connection((host, url.port or (443 if secure else 80)), timeout)
        )
        if secure:
            import ssl

            link = stack.enter_context(ssl.create_default_context().wrap_socket(link, server_hostname=host))
        target = (url.path or "/") + ("?" + url.query if url.query else "")
        request = "GET {} HTTP/1.1\r\nHost: {}\r\nUser-Agent: nines\r\nAccept: */*\r\nConnection: close\r\n\r\n"
        link.sendall(request.format(target, url.netloc.rsplit("@", 1)[-1]).encode())
        answer = b""
        while len(answer) < 2048:
            left = deadline - time.monotonic()
            if left <= 0:
                raise OSError("timed out")
            link.settimeout(left)
            part = link.recv(2048)
            answer += part
            if not part or as_asked(answer, check):
                break
    if not answer:
        raise OSError("the server closed the connection without an answer")
    first, _, body = answer.decode(errors="replace").partition("\r\n")
    if as_asked(answer, check):
        return True, first
    return False, "{} {}".format(first, head(" ".join(body.partition("\r\n\r\n")[2].split()), 300)).strip()


def as_asked(answer: bytes, check: Data) -> bool:
    return b"\r\n" in answer and status_of(answer) in check["status"] and check["says"].encode() in answer


def status_of(answer: bytes) -> int:
    words = answer.split(b"\r\n", 1)[0].split()
    return int(words[1]) if len(words) > 1 and words[1].isdigit() else 0


CHECKS: dict[str, Callable[[Data, float], tuple[bool, str]]] = {
    "http": check_http,
    "tcp": check_tcp,
    "tls": check_tls,
    "command": check_command,
}
