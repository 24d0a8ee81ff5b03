"""A fork server for Python programs on the host.

Starting an interpreter and its imports takes longer than most checks do, and a host runs dozens of checks at a time.
The server is forked before the agent starts any thread. It preloads each program's imports, then forks to run it.
"""

from __future__ import annotations

import contextlib
import json
import os
import re
import select
import signal
import site
import socket
import struct
import sys
import time
import traceback
import types
from importlib import import_module
from typing import Any, NoReturn

_ISOLATED = {"-IS": [], "-ISc": ["-c"]}
"""Flags for an interpreter that has only the standard library, like the agent's own."""
_IMPORT = re.compile(r"^(?:import|from) +([\w., ]+?)(?: +import .*)?$", re.MULTILINE)
_WORD = struct.Struct("i")

_connection: list[socket.socket] = []


def start() -> None:
    """Fork the server. Must be called before the agent starts a thread."""
    here, there = socket.socketpair(socket.AF_UNIX, socket.SOCK_SEQPACKET)
    if os.fork() == 0:
        here.close()
        with contextlib.suppress(OSError):
            _serve(there)
        os._exit(0)
    there.close()
    _connection.append(here)


def can_run(argv: list[str]) -> bool:
    """Whether the server is running and `argv` is a Python program that needs no special interpreter flags."""
    return bool(_connection) and argv[0] == "python3" and len(argv) > 1 and (argv[1] in _ISOLATED or _plain(argv[1:]))


def _plain(words: list[str]) -> bool:
    return words[0] in ("-", "-c") or not words[0].startswith("-")


def run(argv: list[str], streams: list[Any], timeout: float) -> int | None:
    """The program's exit status; None if its process group was killed after `timeout` seconds.

    `streams`: the files for its standard input, output and error.
    """
    until, received = time.monotonic() + timeout, b""
    status, status_fd = os.pipe()
    with contextlib.ExitStack() as stack:
        stack.callback(os.close, status)
        argv_fd = os.memfd_create("argv")
        os.pwrite(argv_fd, json.dumps(argv).encode(), 0)
        socket.send_fds(_connection[0], [b"!"], [argv_fd, status_fd, *(stream.fileno() for stream in streams)])
        os.close(argv_fd)
        os.close(status_fd)
        while len(received) < 2 * _WORD.size:
            ready, _, _ = select.select([status], [], [], max(0.0, until - time.monotonic()))
            if not ready:
                # A child that has not sent its pid yet will fail to write to the closed pipe, and exit.
                if len(received) >= _WORD.size:
                    with contextlib.suppress(ProcessLookupError):
                        os.killpg(_WORD.unpack_from(received)[0], signal.SIGKILL)
                return None
            part = os.read(status, 2 * _WORD.size - len(received))
            if not part:
                return -signal.SIGKILL
            received += part
    return int(_WORD.unpack_from(received, _WORD.size)[0])


def _serve(connection: socket.socket) -> None:
    signal.signal(signal.SIGCHLD, signal.SIG_IGN)
    site_loaded = False
    devnull = os.open(os.devnull, os.O_RDWR)
    for own in range(3):
        os.dup2(devnull, own)
    while True:
        message, descriptors, _, _ = socket.recv_fds(connection, 1, 5)
        if not message:
            return
        argv_fd, status_fd, stdin, *_ = descriptors
        argv = json.loads(_read_all(argv_fd))[1:]
        if argv[0] in _ISOLATED:
            argv = [*_ISOLATED[argv[0]], *argv[1:]]
        elif not site_loaded:
            site.main()
            site_loaded = True
        try:
            source = argv.pop(1) if argv[0] == "-c" else _read_all(stdin if argv[0] == "-" else argv[0])
        except (OSError, ValueError) as error:
            source = f"raise SystemExit({str(error)!r})"
        for line in _IMPORT.findall(source):
            if line.startswith("fournines."):  # bundled with the program
                continue
            for name in line.split(","):
                with contextlib.suppress(ImportError, ValueError):
                    import_module(name.strip().partition(" ")[0])
        if os.fork() == 0:
            connection.close()
            os.close(argv_fd)
            sys.argv = argv
            _run_child(source, status_fd, descriptors[2:])
        for one in descriptors:
            os.close(one)


def _read_all(file: int | str) -> str:
    """Read the whole file. A descriptor stays open, positioned at the end."""
    with open(file, encoding="utf-8", closefd=isinstance(file, str)) as text:
        return text.read()


def _run_child(source: str, status_fd: int, streams: list[int]) -> NoReturn:
    """Run the program in this process, in a new session. Writes its pid, then its exit status, to `status_fd`."""
    os.setsid()
    signal.signal(signal.SIGCHLD, signal.SIG_DFL)
    os.set_inheritable(status_fd, False)
    for own, stream in enumerate(streams):
        os.dup2(stream, own)
        os.close(stream)
    sys.stdin, sys.stdout, sys.stderr = (
        open(own, mode, encoding="utf-8")  # noqa: SIM115 - open until the program exits
        for own, mode in enumerate("rww")
    )
    os.write(status_fd, _WORD.pack(os.getpid()))
    module = sys.modules["__main__"] = types.ModuleType("__main__")
    code: Any = 0
    try:
        exec(compile(source, sys.argv[0], "exec", dont_inherit=True), module.__dict__)  # noqa: S102
    except SystemExit as end:
        code = end.code or 0
        if not isinstance(code, int):
            print(code, file=sys.stderr)
            code = 1
    except BaseException:
        traceback.print_exc()
        code = 1
    with contextlib.suppress(OSError, ValueError):
        sys.stdout.flush()
        sys.stderr.flush()
    os.write(status_fd, _WORD.pack(code & 0xFF))
    os._exit(0)
