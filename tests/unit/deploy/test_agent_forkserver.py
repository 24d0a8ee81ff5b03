"""A Python program behaves the same under the fork server as in its own interpreter."""

from __future__ import annotations

import os
import time
from pathlib import Path
from typing import Any

import pytest
from deploy_support import LocalHost

from fournines.deploy.agent import forkserver, programs
from fournines.model.steps import Command

READS = "import sys; print(sys.argv, sys.stdin.read()); sys.exit({end})"
PROGRAMS = {
    "exit without status": ("-ISc", READS.format(end="")),
    "exit with True": ("-ISc", READS.format(end="True")),
    "exit with a number": ("-c", READS.format(end="256 + 3")),
    "exit with a message": ("-c", READS.format(end="'it is not so'")),
    "no inherited imports": ("-ISc", "print(json)"),
    "future import": (
        "-ISc",
        "from __future__ import annotations\ndef f(a: nothing): pass\nprint(f.__annotations__)",
    ),
    "no inherited future import": ("-ISc", "def f(a: nothing): pass"),
    "missing module": ("-ISc", "import nosuch"),
    "isolated from site packages": ("-ISc", "import pytest"),
    "site packages": ("-c", "import pytest; print(pytest.__name__)"),
    "main module": ("-ISc", "import __main__; mine = 3; print(__main__.mine, __name__)"),
    "children": ("-ISc", "import subprocess; print(subprocess.run(['sh', '-c', 'exit 5']).returncode)"),
    "killed": ("-ISc", "import os; os.kill(os.getpid(), 9)"),
    "no program": ("-IS", "/no/such/program"),
    "bytes": ("-ISc", "import sys; sys.stdout.buffer.write(b'\\xc3\\xa4\\xff')"),
}


def run_checks(host: LocalHost, **checks: Command) -> dict[str, dict[str, Any]]:
    requests = {name: check.as_data() for name, check in checks.items()}
    return host.ask("look", resources=[], checks=requests, limit=50)["checks"]


@pytest.mark.parametrize("name", PROGRAMS)
def test_same_result_as_a_separate_interpreter(host: LocalHost, name: str) -> None:
    argv = ("python3", *PROGRAMS[name], "a word")
    assert not forkserver.can_run(list(argv)), "this process has no fork server"
    own = programs.execute(list(argv), "some text")
    seen = run_checks(host, it=Command(awaits="it", argv=argv, stdin="some text", timeout=50))["it"]
    assert seen["ok"] == (own.exit == 0)
    # The frames of the tracebacks differ, so compare only the last line.
    last = (own.out or own.message() or f"exit {own.exit}").strip().splitlines()[-1]
    assert seen["seen"].strip().splitlines()[-1] == last or name == "no program"


def test_a_program_from_standard_input(host: LocalHost) -> None:
    source = "import sys\nprint(sys.argv, sys.stdin.read())"
    check = Command(awaits="it", argv=("python3", "-IS", "-", "a", "b"), stdin=source)
    assert run_checks(host, it=check)["it"]["seen"] == "['-', 'a', 'b'] \n"


def test_a_hung_program_is_killed_with_its_children(host: LocalHost, tmp_path: Path) -> None:
    started = tmp_path / "started"
    source = f"""import pathlib, subprocess
one = subprocess.Popen(["sleep", "300"])
pathlib.Path({str(started)!r}).write_text(str(one.pid))
one.wait()"""
    seen = run_checks(host, it=Command(awaits="it", argv=("python3", "-ISc", source), timeout=5))["it"]
    assert (seen["ok"], seen["seen"]) == (False, "timed out after 5 s")
    until = time.monotonic() + 30
    while running(int(started.read_text())):
        assert time.monotonic() < until, "its child is still running"
        time.sleep(0.05)


def running(pid: int) -> bool:
    try:
        os.kill(pid, 0)
    except ProcessLookupError:
        return False
    return Path(f"/proc/{pid}/stat").read_text().rpartition(")")[2].split()[0] != "Z"


def test_many_at_once(host: LocalHost) -> None:
    checks = {
        f"{number}": Command(awaits="it", argv=("python3", "-ISc", f"print({number})"), timeout=50)
        for number in range(40)
    }
    seen = run_checks(host, **checks)
    assert {name: one["seen"] for name, one in seen.items()} == {name: f"{name}\n" for name in checks}
