"""Python programs of the host, without an interpreter of its own for each: starting one and its usual imports takes
longer than what most of them then do, and a host is asked dozens of things at a time.

A process that is forked before the agent has threads forks again for each program. What a program imports is loaded
before that, once for all of them.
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
"""Of interpreters with the standard library alone, as the agent's own is."""
_IMPORT = re.compile(r"^(?:import|from) +([\w., ]+?)(?: +import .*)?$", re.MULTILINE)
_WORD = struct.Struct("i")

_link: list[socket.socket] = []


def start() -> None:
    """From then on `able` is true of what can be run so. The agent has no thread yet."""
    here, there = socket.socketpair(socket.AF_UNIX, socket.SOCK_SEQPACKET)
    if os.fork() == 0:
        here.close()
        with contextlib.suppress(OSError):
            _serve(there)
        os._exit(0)
    there.close()
    _link.append(here)


def able(argv: list[str]) -> bool:
    """Whether it is a Python program whose interpreter is asked for nothing special."""
    return bool(_link) and argv[0] == "python3" and len(argv) > 1 and (argv[1] in _ISOLATED or _plain(argv[1:]))


def _plain(words: list[str]) -> bool:
    return words[0] in ("-", "-c") or not words[0].startswith("-")


def run(argv: list[str], streams: list[Any], timeout: float) -> int | None:
    """Its exit; None when it was killed after `timeout` seconds, with all that it started. `streams`: files that it has
    as standard input, output and error."""
    until, said = time.monotonic() + timeout, b""
    status, told = os.pipe()
    with contextlib.ExitStack() as stack:
        stack.callback(os.close, status)
        asked = os.memfd_create("argv")
        os.pwrite(asked, json.dumps(argv).encode(), 0)
        socket.send_fds(_link[0], [b"!"], [asked, told, *(stream.fileno() for stream in streams)])
        os.close(asked)
        os.close(told)
        while len(said) < 2 * _WORD.size:
            ready, _, _ = select.select([status], [], [], max(0.0, until - time.monotonic()))
            if not ready:
                # One that has not begun finds nobody who waits for it.
                if len(said) >= _WORD.size:
                    with contextlib.suppress(ProcessLookupError):
                        os.killpg(_WORD.unpack_from(said)[0], signal.SIGKILL)
                return None
            part = os.read(status, 2 * _WORD.size - len(said))
            if not part:
                return -signal.SIGKILL
            said += part
    return int(_WORD.unpack_from(said, _WORD.size)[0])


def _serve(link: socket.socket) -> None:
    signal.signal(signal.SIGCHLD, signal.SIG_IGN)
    packaged = False
    nothing = os.open(os.devnull, os.O_RDWR)
    for own in range(3):
        os.dup2(nothing, own)
    while True:
        message, given, _, _ = socket.recv_fds(link, 1, 5)
        if not message:
            return
        asked, told, stdin, *_ = given
        argv = json.loads(_whole(asked))[1:]
        if argv[0] in _ISOLATED:
            argv = [*_ISOLATED[argv[0]], *argv[1:]]
        elif not packaged:
            site.main()
            packaged = True
        try:
            source = argv.pop(1) if argv[0] == "-c" else _whole(stdin if argv[0] == "-" else argv[0])
        except (OSError, ValueError) as error:
            source = f"raise SystemExit({str(error)!r})"
        for line in _IMPORT.findall(source):
            if line.startswith("fournines."):  # bundled with the program
                continue
            for name in line.split(","):
                with contextlib.suppress(ImportError, ValueError):
                    import_module(name.strip().partition(" ")[0])
        if os.fork() == 0:
            link.close()
            os.close(asked)
            sys.argv = argv
            _become(source, told, given[2:])
        for one in given:
            os.close(one)


def _whole(file: int | str) -> str:
    """Read to its end, which is where it stands then."""
    with open(file, encoding="utf-8", closefd=isinstance(file, str)) as text:
        return text.read()


def _become(source: str, told: int, streams: list[int]) -> NoReturn:
    """That program, in a session of its own."""
    os.setsid()
    signal.signal(signal.SIGCHLD, signal.SIG_DFL)
    os.set_inheritable(told, False)
    for own, stream in enumerate(streams):
        os.dup2(stream, own)
        os.close(stream)
    sys.stdin, sys.stdout, sys.stderr = (
        open(own, mode, encoding="utf-8")  # noqa: SIM115 - they last as long as the program
        for own, mode in enumerate("rww")
    )
    os.write(told, _WORD.pack(os.getpid()))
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
    os.write(told, _WORD.pack(code & 0xFF))
    os._exit(0)
