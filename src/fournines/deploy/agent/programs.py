"""Runs programs on the host, with a timeout."""

from __future__ import annotations

import contextlib
import os
import select
import signal
import subprocess
from typing import Any

from fournines.deploy.agent import forkserver

TAIL = 4096
CUT = "[...]"
"""Marks truncated output, so that the operator's side can mask a secret that was cut in two."""


def tail(text: str, size: int = TAIL) -> str:
    return text if len(text) <= size else CUT + text[len(CUT) - size :]


def head(text: str, size: int) -> str:
    return text if len(text) <= size else text[: size - len(CUT)] + CUT


class Result:
    """A finished program. `exit` is None if it timed out, and -1 if it could not be started."""

    def __init__(self, code: int | None, out: str, err: str) -> None:
        self.exit = code
        self.out = out
        self.err = err

    def message(self) -> str:
        return tail(self.err.strip() or self.out.strip())


def execute(argv: list[str], stdin: str = "", timeout: float = 60.0, log: str | None = None) -> Result:
    """Run a program, and kill its process group after `timeout` seconds.

    Its streams are memory files, not pipes, so a daemon that it leaves behind cannot block the agent. With `log`, both
    output streams go to that file, where other runs can follow them, and are returned as `out`.
    """
    with contextlib.ExitStack() as stack:
        streams = [stack.enter_context(open(os.memfd_create(name), "w+b")) for name in ("stdin", "stdout", "stderr")]
        streams[0].write(stdin.encode())
        streams[0].seek(0)
        if log:
            streams[1] = stack.enter_context(open(log, "w+b"))
        given = [streams[0], streams[1], streams[1 if log else 2]]
        try:
            code = (forkserver.run if forkserver.can_run(argv) else _run)(argv, given, timeout)
        except OSError as error:
            return Result(-1, "", f"cannot run {argv[0]}: {error.strerror}")
        out, err = (os.pread(s.fileno(), os.fstat(s.fileno()).st_size, 0) for s in streams[1:])
    return Result(code, out.decode(errors="replace"), err.decode(errors="replace"))


def _run(argv: list[str], streams: list[Any], timeout: float) -> int | None:
    process = subprocess.Popen(argv, stdin=streams[0], stdout=streams[1], stderr=streams[2], start_new_session=True)
    handle = os.pidfd_open(process.pid)
    ended, _, _ = select.select([handle], [], [], timeout)
    os.close(handle)
    if ended:
        return process.wait()
    with contextlib.suppress(ProcessLookupError):
        os.killpg(process.pid, signal.SIGKILL)
    process.wait()
    return None
