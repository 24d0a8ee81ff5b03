"""Runs a long command on a host, with files as its input and output."""

from __future__ import annotations

import subprocess
import threading
import time
from collections import deque
from collections.abc import Callable, Sequence
from typing import IO

from fournines.errors import HostError
from fournines.hosts import Host
from fournines.state.masking import mask

_PROGRESS_S = 2.0
PROGRESS = "progress: "
"""The prefix of a line on standard error that tells what the command is doing."""


def stream(
    host: Host,
    command: Sequence[str],
    *,
    stdin: IO[bytes] | None = None,
    stdout: IO[bytes] | None = None,
    progress: Callable[[str, float], None],
    timeout: float,
    code: str,
    remedy: str = "",
) -> None:
    """`progress` gets the latest `PROGRESS` line and the elapsed seconds. Raises HostError with `code` and `remedy`."""
    errors: deque[str] = deque(maxlen=8)
    latest = ["the command"]

    def read(pipe: IO[bytes]) -> None:
        for line in (each.decode(errors="replace").rstrip() for each in pipe):
            if line.startswith(PROGRESS):
                latest[0] = line.removeprefix(PROGRESS)
            elif line:
                errors.append(line)

    began, null = time.monotonic(), subprocess.DEVNULL
    process = subprocess.Popen(host.argv(command), stdin=stdin or null, stdout=stdout or null, stderr=subprocess.PIPE)
    reader = threading.Thread(target=read, args=(process.stderr,), daemon=True)
    reader.start()
    try:
        while process.poll() is None:
            try:
                process.wait(_PROGRESS_S)
            except subprocess.TimeoutExpired:
                if (seconds := time.monotonic() - began) > timeout:
                    message = f"timed out after {timeout:g} s waiting for {latest[0]}"
                    raise HostError(host.name, message, remedy, code=code) from None
                progress(latest[0], seconds)
    finally:
        process.kill()
        process.wait()
        reader.join(1)
    if process.returncode:
        raise HostError(host.name, mask("\n".join(errors))[-1500:] or f"exit {process.returncode}", remedy, code=code)
