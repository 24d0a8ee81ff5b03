"""A helper started through the fork server runs as if the agent had started it."""

from __future__ import annotations

import os
import socket
import subprocess
import sys
import time
from collections.abc import Iterator
from pathlib import Path

import pytest

from fournines.programs import on_host

_PROGRAMS = {
    "greeting.py": """
import os, sys

def main():
    if sys.argv[1] == "badly":
        sys.exit(3)
    print("hello", os.environ["NAME"], *sys.argv[1:], file=sys.stderr)
    end = open(os.environ["END"], "rb")
    if os.fork():
        return
    # A daemon that runs until the test ends.
    os.dup2(os.open(os.devnull, os.O_WRONLY), 2)
    end.read()
""",
    "setproctitle.py": """
from pathlib import Path

TITLE = Path(__file__).with_name("title")

def setproctitle(title):
    TITLE.write_text(title[:400])

def getproctitle():
    return TITLE.read_text()
""",
}


GROUP = Path("/proc/self/cgroup").read_text().split("0::", 1)[1].split("\n", 1)[0]


def run(name: str, settings: str, **options: str) -> subprocess.Popen[str]:
    """Loads an on-host program as `program`, then runs `settings`."""
    load = f"import sys; program = type(sys)('program'); exec({on_host(name)!r}, vars(program))"
    pipe = subprocess.PIPE
    argv = [sys.executable, "-c", f"{load}\n{settings}\n"]
    return subprocess.Popen(argv, stdout=pipe, stderr=pipe, text=True, env=options)


def listens(path: Path) -> bool:
    """The socket file exists a moment before the server listens."""
    with socket.socket(socket.AF_UNIX) as client:
        return client.connect_ex(str(path)) == 0


@pytest.fixture
def parent(tmp_path: Path) -> Iterator[Path]:
    """Starts the fork server, and yields the path of its socket."""
    for name, content in _PROGRAMS.items():
        (tmp_path / name).write_text(content)
    os.mkfifo(tmp_path / "end")
    groups = tmp_path / "groups"
    Path(f"{groups}{GROUP}").mkdir(parents=True)
    path = tmp_path / "socket"
    settings = f"""
from pathlib import Path
sys.path.insert(0, {str(tmp_path)!r})
program.SOCKET, program.PRELOADED = Path({str(path)!r}), ()
program.CGROUPS = {str(groups)!r}
program.PROGRAMS = {{"greet": ("greeting", "main")}}
program.os.environ["ROOM"] = "made"
program.main()
"""
    with (tmp_path / "end").open("r+b", buffering=0), run("neutron_parent.py", settings) as process:
        until = time.monotonic() + 60
        while not listens(path) and time.monotonic() < until:
            time.sleep(0.02)
        yield path
        process.terminate()


def request(parent: Path, *arguments: str) -> tuple[str, str]:
    """The result of `fork_from_server` and the helper's error output, read until EOF as an agent does."""
    settings = f"""
sys.argv = ["/anywhere/greet", *{arguments!r}]
program.PARENT = {str(parent)!r}
print(program.fork_from_server())
"""
    with run("neutron_child.py", settings, NAME="Ann", END=str(parent.with_name("end"))) as process:
        output, errors = process.communicate(timeout=60)
    return output.strip(), errors.strip()


def test_a_helper_has_the_callers_arguments_environment_stderr_and_cgroup(parent: Path) -> None:
    assert request(parent, "and", "Bob") == ("True", "hello Ann and Bob")
    assert parent.with_name("title").read_text() == f"{sys.executable} /anywhere/greet and Bob"
    assert Path(f"{parent.parent}/groups{GROUP}/cgroup.procs").read_text().isdigit()


def test_a_failed_helper_and_a_missing_server_are_reported(parent: Path) -> None:
    """The client then falls back to upstream's program."""
    assert request(parent, "badly") == ("False", "")
    answer, errors = request(parent, "and", "Bob" * 200)
    assert answer == "False"
    assert "no room" in errors
    assert request(parent.with_name("missing"), "and", "Bob") == ("False", "")


def test_a_health_check_does_not_disturb_the_server(parent: Path) -> None:
    with socket.socket(socket.AF_UNIX) as client:
        client.connect(str(parent))
    assert request(parent, "again") == ("True", "hello Ann again")
