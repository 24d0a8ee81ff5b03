"""What an agent of Neutron asks the parent for runs as if the agent had started it."""

from __future__ import annotations

import os
import socket
import subprocess
import sys
import time
from collections.abc import Iterator
from pathlib import Path

import pytest

from fournines.services.openstack.patches import onhost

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
    # A daemon, which goes on until the test has ended.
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


def run(module: str, settings: str, **options: str) -> subprocess.Popen[str]:
    """That program of a host, with other constants."""
    source = f"import sys; sys.path.insert(0, {onhost.__path__[0]!r}); import {module} as program\n{settings}\n"
    pipe = subprocess.PIPE
    return subprocess.Popen([sys.executable, "-c", source], stdout=pipe, stderr=pipe, text=True, env=options)


def listens(path: Path) -> bool:
    """It is there a moment before."""
    with socket.socket(socket.AF_UNIX) as look:
        return look.connect_ex(str(path)) == 0


@pytest.fixture
def parent(tmp_path: Path) -> Iterator[Path]:
    """Its socket."""
    for name, content in _PROGRAMS.items():
        (tmp_path / name).write_text(content)
    os.mkfifo(tmp_path / "end")
    groups = tmp_path / "groups"
    Path(f"{groups}{GROUP}").mkdir(parents=True)
    path = tmp_path / "socket"
    settings = f"""
from pathlib import Path
sys.path.insert(0, {str(tmp_path)!r})
program.SOCKET, program.LOADED = Path({str(path)!r}), ()
program.GROUPS = {str(groups)!r}
program.PROGRAMS = {{"greet": ("greeting", "main")}}
program.os.environ["ROOM"] = "made"
program.main()
"""
    with (tmp_path / "end").open("r+b", buffering=0), run("neutron_parent", settings) as process:
        until = time.monotonic() + 60
        while not listens(path) and time.monotonic() < until:
            time.sleep(0.02)
        yield path
        process.terminate()


def asked(parent: Path, *arguments: str) -> tuple[str, str]:
    """What `made` said and what the program wrote, as its caller sees them: until nobody can write any more."""
    settings = f"""
sys.argv = ["/anywhere/greet", *{arguments!r}]
program.PARENT = {str(parent)!r}
print(program.made())
"""
    with run("neutron_child", settings, NAME="Ann", END=str(parent.with_name("end"))) as process:
        output, errors = process.communicate(timeout=60)
    return output.strip(), errors.strip()


def test_it_has_its_callers_arguments_environment_error_output_and_group(parent: Path) -> None:
    assert asked(parent, "and", "Bob") == ("True", "hello Ann and Bob")
    assert parent.with_name("title").read_text() == f"{sys.executable} /anywhere/greet and Bob"
    assert Path(f"{parent.parent}/groups{GROUP}/cgroup.procs").read_text().isdigit()


def test_who_failed_and_who_is_not_there_are_told(parent: Path) -> None:
    """Upstream's program is run then."""
    assert asked(parent, "badly") == ("False", "")
    answer, said = asked(parent, "and", "Bob" * 200)
    assert answer == "False"
    assert "no room" in said
    assert asked(parent.with_name("nobody"), "and", "Bob") == ("False", "")


def test_a_look_at_its_health_ends_nothing(parent: Path) -> None:
    with socket.socket(socket.AF_UNIX) as look:
        look.connect(str(parent))
    assert asked(parent, "again") == ("True", "hello Ann again")
