"""Runs checks on the host. A result is {ok, seen, seconds}, where `seen` is the check's output."""

from __future__ import annotations

import contextlib
import fnmatch
import json
import os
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

MAX_OUTPUT = 64 * 1024
_STAGGER_S = 3.0
"""The longest wait of one check for a core: the running ones may be hung rather than busy."""


def evaluate(check: Data, limit: float = 3600.0) -> Data:
    """Run one check. Never raises, and takes no longer than the check's own timeout or `limit`."""
    seen = fail_inactive_units({"": check}, {"": evaluate_run([check], limit)[0]})
    # This is polled, so query systemd only once the check itself passes.
    return (fail_restart_loops({"": check}, seen) if seen[""]["ok"] else seen)[""]


def evaluate_all(checks: dict[str, Data], limit: float, ramp: float = 0) -> dict[str, Data]:
    """Run named checks concurrently. Identical checks, and batched ones with the same argv, run only once.

    On an overloaded host they would all time out, so there one runs per core for the first `ramp` seconds.
    Does not detect restart loops: see `fail_restart_loops`.
    """
    runs: dict[str, list[str]] = {}
    for name, check in checks.items():
        identity = {"argv": check["argv"]} if check.get("batch") else {**check, "awaits": "", "watched": ()}
        runs.setdefault(json.dumps(identity, sort_keys=True), []).append(name)
    seen: dict[str, Data] = {}

    cores = os.cpu_count() or 1
    slots, ramp_end = threading.Semaphore(cores), time.monotonic() + (ramp if os.getloadavg()[0] > cores else 0)

    def run_group(names: list[str], has_slot: bool) -> None:
        group = [checks[name] for name in names]
        if group[0].get("batch"):
            seen.update(zip(names, evaluate_run(group, limit), strict=False))
        else:
            seen.update(dict.fromkeys(names, evaluate_run(group, limit)[0]))
        if has_slot:
            slots.release()

    threads: list[threading.Thread] = []
    for names in runs.values():
        has_slot = slots.acquire(timeout=max(0, min(_STAGGER_S, ramp_end - time.monotonic())))
        threads.append(threading.Thread(target=run_group, args=(names, has_slot), daemon=True))
        threads[-1].start()
    for thread in threads:
        thread.join()
    return fail_inactive_units(checks, seen)


def evaluate_run(checks: list[Data], limit: float) -> list[Data]:
    """Run one check or one batch of commands, ignoring the state of units."""
    began, check = time.monotonic(), checks[0]
    timeout = max(0.1, min(max(float(each["timeout"]) for each in checks), limit))
    try:
        results = check_batch(checks, timeout) if check.get("batch") else [CHECKS[check["kind"]](check, timeout)]
    except (OSError, ValueError, Refusal) as error:
        # ssl.SSLError and socket.timeout are OSErrors.
        results = [(False, str(error) or type(error).__name__)] * len(checks)
    seconds = round(time.monotonic() - began, 3)
    return [{"ok": ok, "seen": seen, "seconds": seconds} for ok, seen in results]


def fail_inactive_units(checks: dict[str, Data], seen: dict[str, Data]) -> dict[str, Data]:
    """Fail each passing check that has an inactive unit, with one systemd query for all.

    A unit that is restarting is `activating`, which counts as inactive.
    """
    passing = {name: checks[name]["units"] for name, one in seen.items() if one["ok"] and checks[name]["units"]}
    units = sorted({unit for each in passing.values() for unit in each})
    try:
        inactive = {
            name: "{} is {ActiveState} ({SubState})".format(name, **state)
            for name, state in unit_states(units).items()
            if state["ActiveState"] not in ("active", "reloading", "refreshing")
        }
    except (OSError, Refusal) as error:
        inactive = dict.fromkeys(units, str(error))
    for name, own in passing.items():
        if problems := dict.fromkeys(inactive[unit] for unit in own if unit in inactive):
            seen[name].update(ok=False, seen=", ".join(problems))
    return seen


def fail_restart_loops(checks: dict[str, Data], seen: dict[str, Data]) -> dict[str, Data]:
    """Fail each check that watches a unit in a restart loop."""
    looping = restarts.loops(restarts.states(name for check in checks.values() for name, *_ in check["watched"]))
    for name, check in checks.items():
        own = [unit for unit in looping if any(fnmatch.fnmatchcase(unit, each[0]) for each in check["watched"])]
        if problems := [looping[unit] for unit in own if not has_dead_disk(unit, check["watched"])]:
            before = [] if seen[name]["ok"] else [seen[name]["seen"]]
            # Copy: identical checks share one result.
            seen[name] = {**seen[name], "ok": False, "seen": "; ".join([*problems, *before])}
    return seen


def has_dead_disk(unit: str, watched: list[list[str]]) -> bool:
    """Whether the unit has a dead disk. Its service reports that, and it must not block the rest of the cloud."""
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
        socket.create_connection((check["address"], check["port"]), timeout) as connection,
        context.wrap_socket(connection, server_hostname=check["address"]) as secure,
    ):
        certificate: Any = secure.getpeercert()
    return True, json.dumps(
        {"not_after": ssl.cert_time_to_seconds(certificate["notAfter"]), "serial": certificate["serialNumber"]}
    )


def check_command(check: Data, timeout: float) -> tuple[bool, str]:
    result = programs.execute(list(check["argv"]), check["stdin"], timeout)
    seen = "" if check["secret"] and result.exit == 0 else head(result.out, MAX_OUTPUT)
    if not seen and result.exit != 0:
        seen = f"timed out after {timeout:g} s" if result.exit is None else result.message() or f"exit {result.exit}"
    return result.exit == 0, seen


def check_batch(checks: list[Data], timeout: float) -> list[tuple[bool, str]]:
    result = programs.execute(
        list(checks[0]["argv"]), "[{}]".format(",".join(check["stdin"] for check in checks)), timeout
    )
    try:
        results = [(bool(ok), head(str(seen), MAX_OUTPUT)) for ok, seen in json.loads(result.out)]
    except ValueError:
        results = []
    if len(results) != len(checks):
        why = f"timed out after {timeout:g} s" if result.exit is None else result.message() or f"exit {result.exit}"
        results = [(False, why)] * len(checks)
    return [(ok, "" if check["secret"] and ok else seen) for check, (ok, seen) in zip(checks, results, strict=False)]


def check_http(check: Data, timeout: float) -> tuple[bool, str]:
    from urllib.parse import urlsplit

    deadline = time.monotonic() + timeout
    url = urlsplit(str(check["url"]))
    secure = url.scheme == "https"
    host = url.hostname or ""
    with contextlib.ExitStack() as stack:
        connection: socket.socket = stack.enter_context(
            socket.create_connection((host, url.port or (443 if secure else 80)), timeout)
        )
        if secure:
            import ssl

            connection = stack.enter_context(ssl.create_default_context().wrap_socket(connection, server_hostname=host))
        target = (url.path or "/") + ("?" + url.query if url.query else "")
        request = "GET {} HTTP/1.1\r\nHost: {}\r\nUser-Agent: nines\r\nAccept: */*\r\nConnection: close\r\n\r\n"
        connection.sendall(request.format(target, url.netloc.rsplit("@", 1)[-1]).encode())
        response = b""
        while len(response) < 2048:
            left = deadline - time.monotonic()
            if left <= 0:
                raise OSError("timed out")
            connection.settimeout(left)
            part = connection.recv(2048)
            response += part
            if not part or is_expected(response, check):
                break
    if not response:
        raise OSError("the server closed the connection without a response")
    first, _, body = response.decode(errors="replace").partition("\r\n")
    if is_expected(response, check):
        return True, first
    return False, "{} {}".format(first, head(" ".join(body.partition("\r\n\r\n")[2].split()), 300)).strip()


def is_expected(response: bytes, check: Data) -> bool:
    return b"\r\n" in response and status_of(response) in check["status"] and check["says"].encode() in response


def status_of(response: bytes) -> int:
    words = response.split(b"\r\n", 1)[0].split()
    return int(words[1]) if len(words) > 1 and words[1].isdigit() else 0


CHECKS: dict[str, Callable[[Data, float], tuple[bool, str]]] = {
    "http": check_http,
    "tcp": check_tcp,
    "tls": check_tls,
    "command": check_command,
}
