"""Calling the agent on a host: one process a call, its source and the request on standard input.

Nothing is left on the host, and nothing secret is in an argument list.
"""

from __future__ import annotations

import contextlib
import json
import subprocess
import threading
from collections.abc import Callable, Collection, Mapping, Sequence
from concurrent.futures import ThreadPoolExecutor, wait
from typing import Any, TypeVar, cast

from fournines.deploy.redact import redacted
from fournines.errors import HostError, NinesError, WaitError
from fournines.hosts import Fleet, Host
from fournines.parallel import AT_ONCE
from fournines.programs import STDIN_LOADER, framed
from fournines.state.masking import mask

TELL_EVERY_S = 10.0
_COMMAND = ("python3", "-IS", "-c", STDIN_LOADER)
_PATIENT, _PROMPT = 10, 4
"""Niceness. What the host is for comes first, by far; but who asks how it is needs an answer also from one that is
overloaded, and with 10 that took minutes."""

_REMEDIES = {
    "Host key verification failed": "if it was installed anew, remove its old key as ssh says; else find out who it is",
    "Permission denied (": "see user and key in the cloud file (provider, or ssh of that host)",
    "sudo: ": "let that user run every command by sudo without a password",
}
"""By what ssh or sudo said."""

Data = dict[str, Any]
Progress = Callable[[str, float], None]
"""Called about every 2 s with what was last seen and the seconds spent."""

T = TypeVar("T")


def call(
    host: Host,
    request: Mapping[str, Any],
    *,
    timeout: float,
    progress: Progress | None = None,
    prompt: bool = False,
    parsed: Collection[str] = (),
) -> Data:
    """One operation of the agent (see `agent/`) on a host; its result. `prompt`: also where the host is overloaded.
    Secrets are masked in all that it returns, tells or raises; `parsed` as in `redacted`.

    Raises HostError when the host cannot be reached, the agent refuses or fails, answers nonsense, or takes longer
    than `timeout` seconds.
    """
    try:
        process = subprocess.Popen(
            host.argv(("nice", "-n", str(_PROMPT if prompt else _PATIENT), *_COMMAND)),
            stdin=subprocess.PIPE,
            stdout=subprocess.PIPE,
            stderr=subprocess.PIPE,
        )
    except OSError as error:
        raise HostError(host.name, f"cannot reach it: {error}") from error
    late = threading.Event()

    def cut() -> None:
        late.set()
        process.kill()

    alarm = threading.Timer(timeout, cut)
    alarm.daemon = True
    alarm.start()
    stderr: list[bytes] = []
    feeder = threading.Thread(target=_feed, args=(process, request), daemon=True)
    reader = threading.Thread(target=_collect, args=(process, stderr), daemon=True)
    feeder.start()
    reader.start()
    try:
        answer = _listen(host, process, progress)
        # Something on the way may hold the pipe open after the answer; the alarm bounds that too.
        code = process.wait()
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
    if answer is None:
        if late.is_set():
            raise HostError(host.name, f"no answer within {timeout:g} s", "is it up, and reachable?")
        # sudo warns of this until /etc/hosts is ours, and goes on.
        lines = (line for line in stderr if not line.startswith(b"sudo: unable to resolve host"))
        said = mask(b"".join(lines).decode(errors="replace")).strip()[-1000:]
        remedy = next((remedy for words, remedy in _REMEDIES.items() if words in said), "is it up, with python3?")
        raise HostError(host.name, f"no answer (exit {code}): {said or 'nothing was said'}", remedy)
    answer = redacted(answer, parsed)
    if "error" in answer:
        raise HostError(host.name, str(answer["error"]), str(answer.get("remedy", "")))
    return cast(Data, answer["result"])


def _feed(process: subprocess.Popen[bytes], request: Mapping[str, Any]) -> None:
    assert process.stdin is not None  # noqa: S101
    # A host that went away reads no more; what it answered, or that it did not, tells the rest.
    with contextlib.suppress(OSError), process.stdin as stdin:
        stdin.write(framed("agent.py"))
        stdin.write(json.dumps(request).encode())


def _collect(process: subprocess.Popen[bytes], into: list[bytes]) -> None:
    assert process.stderr is not None  # noqa: S101
    for line in process.stderr:
        into.append(line)
        del into[:-50]


def _listen(host: Host, process: subprocess.Popen[bytes], progress: Progress | None) -> Data | None:
    """The final answer; None when the stream ends without one."""
    assert process.stdout is not None  # noqa: S101
    for line in process.stdout:
        try:
            message = json.loads(line)
        except ValueError:
            message = None
        if not isinstance(message, dict):
            shown = mask(line.decode(errors="replace")).strip()[:200]
            raise HostError(
                host.name, f"this is no answer of the agent: {shown}", "does a login script print something?"
            )
        data = cast(Data, message)
        if "progress" in data:
            if progress is not None:
                progress(mask(str(data["progress"]["text"])), float(data["progress"]["seconds"]))
        elif data.keys() & {"result", "error"}:
            return data
    return None


def pick(fleet: Fleet, name: str) -> Host:
    """A host of the fleet. Raises HostError."""
    try:
        return fleet[name]
    except KeyError:
        raise HostError(name, "no such host in this cloud", f"there are: {', '.join(fleet)}") from None


def together(
    names: Mapping[str, Callable[[], T]],
    at_once: int = AT_ONCE,
    awaited: Callable[[Sequence[str]], None] = lambda names: None,
) -> dict[str, T]:
    """Do all at once, but no more than so many, one thread each; their results by name. `awaited` hears every
    `TELL_EVERY_S` which have not ended.

    When some fail the others end first, then one error tells all failures.
    """
    if not names:
        return {}
    pool = ThreadPoolExecutor(min(at_once, len(names)))
    running = {name: pool.submit(work) for name, work in names.items()}
    # No `with`: an interrupted drill would wait for all of them before it heals.
    pool.shutdown(wait=False)
    while left := wait(running.values(), TELL_EVERY_S).not_done:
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
        raise united(errors)
    return results


def united(errors: Sequence[NinesError]) -> NinesError:
    """One error that tells all of them, of the first one's kind. Where their remedies differ, each follows its
    failure."""
    if len(errors) == 1:
        return errors[0]
    failures = tuple(each for error in errors for each in error.failures or (error,))
    # What several hosts have alike is told once.
    alike: dict[str, list[NinesError]] = {}
    for error in failures:
        text = error.message.removeprefix(f"{error.host}: ") if isinstance(error, HostError) else error.message
        alike.setdefault(text, []).append(error)
    remedies = {text: "; ".join(dict.fromkeys(it.remedy for it in same if it.remedy)) for text, same in alike.items()}
    several = len(set(remedies.values())) > 1
    lines: list[str] = []
    for text, same in alike.items():
        lines.append(f"{hosts}: {text}" if (hosts := _hosts(same)) else text)
        if several and remedies[text]:
            lines.append(f"  to do: {remedies[text]}")
    message = "\n".join(lines)
    remedy = "fix each of these, then run it again" if several else next(iter(remedies.values()))
    if isinstance(failures[0], HostError):
        hosts = _hosts(next(iter(alike.values())))
        found = HostError(hosts, message.removeprefix(f"{hosts}: "), remedy)
        found.hosts = tuple(dict.fromkeys(host for it in failures if isinstance(it, HostError) for host in it.hosts))
    else:
        found = (WaitError if isinstance(failures[0], WaitError) else NinesError)(message, remedy)
    found.code, found.failures = failures[0].code, failures
    return found


def _hosts(errors: Sequence[NinesError]) -> str:
    return ", ".join(dict.fromkeys(error.host for error in errors if isinstance(error, HostError)))
