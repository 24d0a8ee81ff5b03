"""Every failure to call the agent is one clear HostError, raised within the timeout."""

from __future__ import annotations

import importlib
import os
import re
import threading
import time
from collections.abc import Sequence
from dataclasses import dataclass
from pathlib import Path

import pytest
from deploy_support import LocalHost

from fournines.deploy.transport import call, combine_errors, run_parallel
from fournines.errors import HostError, WaitError
from fournines.parallel import AT_ONCE


@dataclass(frozen=True)
class Shell:
    """A host on which every command is this shell script."""

    name: str
    script: str

    def argv(self, command: Sequence[str]) -> list[str]:
        return ["sh", "-c", self.script]


@pytest.mark.parametrize(
    ("script", "code", "message"),
    [
        (
            "echo 'ssh: connect to host c1: No route' >&2; exit 255",
            "HOST-UNREACHABLE",
            r"^c1: .*\(exit 255\): ssh: connect .* route$",
        ),
        ("exit 0", "HOST-UNREACHABLE", r"^c1: .*\(exit 0\): no output$"),
        ("cat >/dev/null; echo Welcome to you; sleep 60", "AGENT-BAD-OUTPUT", r"^c1: .*: Welcome to you$"),
        ('echo \'{"error": "is busy", "code": "AGENT-BUSY"}\'', "AGENT-BUSY", r"^c1: is busy$"),
        ('echo \'{"error": "has no code"}\'', "HOST-COMMAND-FAILED", r"^c1: has no code$"),
        ("exec sleep 60", "HOST-UNREACHABLE", r"^c1: .* 0\.5 s$"),
    ],
)
def test_no_result(script: str, code: str, message: str) -> None:
    began = time.monotonic()
    with pytest.raises(HostError, match=message) as caught:
        call(Shell("c1", script), {"op": "look"}, timeout=0.5 if "exec" in script else 20)
    assert caught.value.code == code
    assert time.monotonic() - began < 30


def test_only_an_agent_that_reports_progress_gets_the_grace_period() -> None:
    progress = """echo '{"progress": {"text": "", "seconds": 0}}'"""
    slow = Shell("c1", progress + """; sleep 5; echo '{"result": {"ok": true}}'""")
    assert call(slow, {"op": "look"}, timeout=4, grace=120) == {"ok": True}
    with pytest.raises(HostError, match=r"within 0\.2 s$"):
        call(Shell("c1", "exec sleep 60"), {"op": "look"}, timeout=0.2, grace=120)


@pytest.mark.parametrize(
    ("output", "code", "remedy"),
    [
        ("Host key verification failed.", "AGENT-HOST-KEY", "reinstalled"),
        ("deploy@192.0.2.1: Permission denied (publickey).", "AGENT-LOGIN-DENIED", "user and key"),
        ("sudo: a password is required", "AGENT-SUDO-DENIED", "passwordless"),
        ("sudo: unable to resolve host c1\nenv: python3: No such file or directory", "HOST-UNREACHABLE", "python3"),
        ("ssh: connect to host 192.0.2.1 port 22: Connection refused", "HOST-UNREACHABLE", "is up"),
    ],
)
def test_a_login_failure_has_its_own_code_and_remedy(output: str, code: str, remedy: str) -> None:
    with pytest.raises(HostError) as caught:
        call(Shell("c1", f"echo '{output}' >&2; exit 255"), {"op": "look"}, timeout=20)
    assert caught.value.code == code
    assert remedy in caught.value.remedy


def test_a_missing_transport_program() -> None:
    class Nowhere(Shell):
        def argv(self, command: Sequence[str]) -> list[str]:
            return ["/no/such/nsenter", *command]

    with pytest.raises(HostError, match=r"^c1: .*nsenter") as caught:
        call(Nowhere("c1", ""), {"op": "look"}, timeout=5)
    assert caught.value.code == "HOST-UNREACHABLE"


def test_a_request_larger_than_any_pipe_arrives() -> None:
    size = 4 * 1024 * 1024
    script = 'n=$(wc -c); echo "{\\"result\\": {\\"bytes\\": $n}}"'
    answer = call(Shell("c1", script), {"content": "x" * size}, timeout=20)
    assert answer["bytes"] > size


def test_run_parallel_reports_all_failures_after_all_tasks_end() -> None:
    ended: list[str] = []

    def fails(host: str) -> None:
        time.sleep(0.1)
        ended.append(host)
        raise WaitError(f"{host}: waited") if host == "c3" else HostError(host, "is down")

    with pytest.raises(HostError) as caught:
        run_parallel({host: lambda h=host: fails(h) for host in ("c1", "c2", "c3")})
    assert str(caught.value) == "c1, c2: is down\nc3: waited", "a shared failure is reported once"
    assert sorted(ended) == ["c1", "c2", "c3"]


@pytest.mark.parametrize(("number", "at_once"), [(6, 2), (AT_ONCE + 20, AT_ONCE)], ids=["asked for", "a large cloud"])
def test_run_parallel_limits_concurrency(number: int, at_once: int) -> None:
    """Each host takes file descriptors; running out of them makes hosts look dead."""
    running, most, lock = 0, 0, threading.Lock()

    def work(host: str) -> str:
        nonlocal running, most
        with lock:
            running += 1
            most = max(most, running)
        time.sleep(0.05)
        with lock:
            running -= 1
        return host

    works = {f"c{each}": lambda h=f"c{each}": work(h) for each in range(number)}
    assert (run_parallel(works) if at_once == AT_ONCE else run_parallel(works, at_once)) == {
        host: host for host in works
    }
    assert most <= at_once


def test_run_parallel_is_interrupted_without_waiting_for_hung_tasks(monkeypatch: pytest.MonkeyPatch) -> None:
    free, ended = threading.Event(), threading.Event()

    def hangs() -> None:
        free.wait(60)
        ended.set()

    def interrupted(names: object) -> None:
        raise KeyboardInterrupt

    monkeypatch.setattr("fournines.deploy.transport.PROGRESS_EVERY_S", 0.01)
    with pytest.raises(KeyboardInterrupt):
        run_parallel({"c1": hangs}, awaited=interrupted)
    assert not ended.is_set()
    free.set()


def test_the_agent_runs_at_low_priority() -> None:
    class Here(Shell):
        def argv(self, command: Sequence[str]) -> list[str]:
            # Keep the `nice` prefix that precedes the interpreter.
            return [*command[: command.index("python3")], "sh", "-c", self.script]

    script = 'cat > /dev/null; echo "{\\"result\\": {\\"nice\\": $(nice)}}"'
    assert call(Here("c1", script), {"op": "look"}, timeout=20)["nice"] == min(os.nice(0) + 10, 19)
    assert call(Here("c1", script), {"op": "look"}, timeout=20, prompt=True)["nice"] == min(os.nice(0) + 4, 19)


def test_a_bug_of_the_agent_names_its_file_and_line(host: LocalHost) -> None:
    with pytest.raises(HostError) as caught:
        host.ask("wait", check={"kind": "no such kind", "timeout": 1}, bound=1)
    assert caught.value.code == "AGENT-CRASHED"
    found = re.search(r"KeyError: 'no such kind' \(fournines/deploy/agent/(\w+)\.py, in \w+: (.*)\)", str(caught.value))
    assert found, str(caught.value)
    module = importlib.import_module(f"fournines.deploy.agent.{found[1]}")
    assert 'CHECKS[check["kind"]]' in found[2]
    assert found[2] in Path(module.__file__).read_text()


def test_combined_failures_keep_their_own_remedies_and_codes() -> None:
    full = "DEPLOY-DISK-FULL"
    inner = combine_errors([HostError("c1", "is full", "make room", code=full), WaitError("c2: waited", "see its log")])
    error = combine_errors([inner, HostError("c3", "is full", "make room", code=full)])
    assert error.message == "c1, c3: is full\n  to do: make room\nc2: waited\n  to do: see its log"
    assert (error.exit_code, error.hosts) == (5, ("c1", "c3"))
    assert (error.code, error.codes) == (full, (full, "TIMEOUT"))
    same = combine_errors([HostError("c1", "is full", "make room"), HostError("c2", "has no inodes", "make room")])
    assert (same.message, same.remedy) == ("c1: is full\nc2: has no inodes", "make room")
