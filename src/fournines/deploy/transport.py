"""Calls the agent on a host: one process per call, with the agent's source and the request on standard input.

Nothing is left on the host, and no secret appears in an argument list.
"""

from __future__ import annotations

import contextlib
import json
import math
import subprocess
import threading
import time
from collections.abc import Callable, Collection, Mapping, Sequence
from concurrent.futures import ThreadPoolExecutor, wait
from typing import Any, TypeVar, cast

from fournines.deploy.redact import redacted
from fournines.errors import HostError, NinesError, WaitError
from fournines.hosts import HOST_KEY_FAILED, Fleet, Host, timeout_factor, untrusted
from fournines.parallel import AT_ONCE
from fournines.programs import STDIN_LOADER, framed
from fournines.state.masking import mask

PROGRESS_EVERY_S = 10.0
_ALIVE_S = 10.0
_COMMAND = ("python3", "-IS", "-c", STDIN_LOADER)
_NICE_DEFAULT, _NICE_PROMPT = 10, 4
"""Niceness. The host's services take priority, but a status query must get through on an overloaded host, where it
takes minutes at 10."""

_LOGIN_FAILURES = {
    "Permission denied (": ("AGENT-LOGIN-DENIED", "check user and key in the cloud file (provider, or the host's ssh)"),
    "sudo: ": ("AGENT-SUDO-DENIED", "give that user passwordless sudo for all commands"),
}
"""Text in the output of ssh or sudo -> (code, remedy)."""
_OTHER_FAILURE = ("HOST-UNREACHABLE", "check that the host is up and has python3")

Data = dict[str, Any]
Progress = Callable[[str, float], None]
"""Called about every 2 s with the latest output and the elapsed seconds."""

T = TypeVar("T")

_sessions = threading.BoundedSemaphore(AT_ONCE)
"""For the whole process, because stages run concurrently, each on many hosts."""


def call(
    host: Host,
    request: Mapping[str, Any],
    *,
    timeout: float,
    progress: Progress | None = None,
    prompt: bool = False,
    parsed: Collection[str] = (),
    grace: float = 0,
) -> Data:
    """Run one agent operation (see `agent/`) on a host and return its result.

    `prompt` raises the agent's priority, for hosts that may be overloaded. Secrets are masked in results, progress and
    errors; for `parsed`, see `redacted`.

    Raises HostError if the host is unreachable, or the agent refuses, crashes, sends invalid output or takes longer
    than `timeout` seconds. Waiting for one of the `AT_ONCE` sessions does not count. An agent that is still reporting
    progress by then is slow, not dead, and gets `grace` seconds more.
    """
    if (factor := timeout_factor()) > 1:
        request, timeout = _stretched(request, factor), timeout * factor
    with _sessions:
        return _call(host, request, timeout, progress, prompt, parsed, grace)


def _stretched(data: Mapping[str, Any], factor: int) -> Data:
    """The request with longer timeouts for each check. How long it polls is up to the cloud's timers."""
    nested = {key: _stretched(cast(Data, it), factor) for key, it in data.items() if isinstance(it, dict)}
    return {**data, **nested, **{key: data[key] * factor for key in ("timeout", "limit") if key in data}}


def _call(
    host: Host,
    request: Mapping[str, Any],
    timeout: float,
    progress: Progress | None,
    prompt: bool,
    parsed: Collection[str],
    grace: float,
) -> Data:
    try:
        process = subprocess.Popen(
            host.argv(("nice", "-n", str(_NICE_PROMPT if prompt else _NICE_DEFAULT), *_COMMAND)),
            stdin=subprocess.PIPE,
            stdout=subprocess.PIPE,
            stderr=subprocess.PIPE,
        )
    except OSError as error:
        raise HostError(host.name, f"cannot connect: {error}", code="HOST-UNREACHABLE") from error
    timed_out, heard_at = threading.Event(), -math.inf

    def heard(text: str, seconds: float) -> None:
        nonlocal heard_at
        heard_at = time.monotonic()
        if progress is not None:
            progress(text, seconds)

    def expire() -> None:
        nonlocal timeout
        if time.monotonic() - heard_at < _ALIVE_S:
            timeout += grace
            if alarm.finished.wait(grace):
                return
        timed_out.set()
        process.kill()

    alarm = threading.Timer(timeout, expire)
    alarm.daemon = True
    alarm.start()
    stderr: list[bytes] = []
    feeder = threading.Thread(target=_feed, args=(process, request), daemon=True)
    reader = threading.Thread(target=_collect, args=(process, stderr), daemon=True)
    feeder.start()
    reader.start()
    try:
        response = _listen(host, process, heard)
        # ssh or nsenter may linger after the response; the timer limits that too.
        status = process.wait()
    finally:
        alarm.cancel()
        if process.poll() is None:
            process.kill()
            process.wait()
        feeder.join(1)
        reader.join(1)
        for stream in (process.stdout, process.stderr):
            if stream is not None and not reader.is_alive():
                stream.close()
    if response is None:
        if timed_out.is_set():
            raise HostError(
                host.name,
                f"no response within {timeout:g} s",
                "check that the host is up and reachable",
                code="HOST-UNREACHABLE",
            )
        # A harmless warning, which sudo prints until nines has written /etc/hosts.
        lines = (line for line in stderr if not line.startswith(b"sudo: unable to resolve host"))
        output = mask(b"".join(lines).decode(errors="replace")).strip()[-1000:]
        if HOST_KEY_FAILED in output:
            raise untrusted(host)
        code, remedy = next((failure for text, failure in _LOGIN_FAILURES.items() if text in output), _OTHER_FAILURE)
        raise HostError(host.name, f"no response (exit {status}): {output or 'no output'}", remedy, code=code)
    response = redacted(response, parsed)
    if "error" in response:
        remedy, code = str(response.get("remedy", "")), str(response.get("code", ""))
        raise HostError(host.name, str(response["error"]), remedy, code=code)
    return cast(Data, response["result"])


def _feed(process: subprocess.Popen[bytes], request: Mapping[str, Any]) -> None:
    assert process.stdin is not None  # noqa: S101
    # If the host is gone, the write fails; the missing response reports that.
    with contextlib.suppress(OSError), process.stdin as stdin:
        stdin.write(framed("agent.py"))
        stdin.write(json.dumps(request).encode())


def _collect(process: subprocess.Popen[bytes], into: list[bytes]) -> None:
    assert process.stderr is not None  # noqa: S101
    for line in process.stderr:
        into.append(line)
        del into[:-50]


def _listen(host: Host, process: subprocess.Popen[bytes], progress: Progress) -> Data | None:
    """The final response; None if the stream ends without one."""
    assert process.stdout is not None  # noqa: S101
    for line in process.stdout:
        try:
            message = json.loads(line)
        except ValueError:
            message = None
        if not isinstance(message, dict):
            excerpt = mask(line.decode(errors="replace")).strip()[:200]
            raise HostError(
                host.name,
                f"unexpected output instead of the agent's response: {excerpt}",
                "check whether a login script prints something",
                code="AGENT-BAD-OUTPUT",
            )
        data = cast(Data, message)
        if "progress" in data:
            progress(mask(str(data["progress"]["text"])), float(data["progress"]["seconds"]))
        elif data.keys() & {"result", "error"}:
            return data
    return None


def get_host(fleet: Fleet, name: str) -> Host:
    """A host of the fleet. Raises HostError."""
    try:
        return fleet[name]
    except KeyError:
        known = ", ".join(fleet)
        raise HostError(name, "no such host in this cloud", f"its hosts: {known}", code="HOST-UNKNOWN") from None


def run_parallel(
    names: Mapping[str, Callable[[], T]],
    at_once: int = AT_ONCE,
    awaited: Callable[[Sequence[str]], None] = lambda names: None,
) -> dict[str, T]:
    """Run the named tasks in threads, at most `at_once` at a time, and return their results by name.

    `awaited` is called every `PROGRESS_EVERY_S` with the names still running. If tasks fail, the others finish first,
    and one error reports all failures.
    """
    if not names:
        return {}
    pool = ThreadPoolExecutor(min(at_once, len(names)))
    running = {name: pool.submit(work) for name, work in names.items()}
    # No `with`: an interrupted drill would wait for all tasks before it heals.
    pool.shutdown(wait=False)
    while left := wait(running.values(), PROGRESS_EVERY_S).not_done:
        awaited([name for name, future in running.items() if future in left])
    results: dict[str, T] = {}
    errors: list[NinesError] = []
    for name, future in running.items():
        error = future.exception()
        if isinstance(error, NinesError):
            errors.append(error)
        elif error is not None:
            raise error
        else:
            results[name] = future.result()
    if errors:
        raise combine_errors(errors)
    return results


def combine_errors(errors: Sequence[NinesError]) -> NinesError:
    """Combine errors into one, with the first one's class and code. Differing remedies each follow their failure."""
    if len(errors) == 1:
        return errors[0]
    failures = tuple(each for error in errors for each in error.failures or (error,))
    # Report a failure that several hosts share only once.
    by_text: dict[str, list[NinesError]] = {}
    for error in failures:
        text = error.message.removeprefix(f"{error.host}: ") if isinstance(error, HostError) else error.message
        by_text.setdefault(text, []).append(error)
    remedies = {text: "; ".join(dict.fromkeys(it.remedy for it in same if it.remedy)) for text, same in by_text.items()}
    several = len(set(remedies.values())) > 1
    lines: list[str] = []
    for text, same in by_text.items():
        lines.append(f"{hosts}: {text}" if (hosts := _hosts(same)) else text)
        if several and remedies[text]:
            lines.append(f"  to do: {remedies[text]}")
    message = "\n".join(lines)
    remedy = "fix each of these, then run nines again" if several else next(iter(remedies.values()))
    code = failures[0].code
    if isinstance(failures[0], HostError):
        hosts = _hosts(next(iter(by_text.values())))
        found = HostError(hosts, message.removeprefix(f"{hosts}: "), remedy, code=code)
        found.hosts = tuple(dict.fromkeys(host for it in failures if isinstance(it, HostError) for host in it.hosts))
    else:
        found = (WaitError if isinstance(failures[0], WaitError) else NinesError)(message, remedy, code=code)
    found.failures = failures
    return found


def _hosts(errors: Sequence[NinesError]) -> str:
    return ", ".join(dict.fromkeys(error.host for error in errors if isinstance(error, HostError)))
