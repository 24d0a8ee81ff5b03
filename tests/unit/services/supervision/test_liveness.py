"""A hung daemon is detected and a slow one is not, with real processes that are stopped, sleeping or busy."""

from __future__ import annotations

import os
import signal
import subprocess
import sys
from collections.abc import Callable, Iterator
from pathlib import Path

import pytest

from fournines.services.supervision.onhost import liveness

_DAEMON = """
import contextlib, os, socket, sys, time
folder, does, family = sys.argv[1:]
with socket.socket(getattr(socket, family)) as listener:
    listener.bind(f"{folder}/{os.getpid()}.ctl" if family == "AF_UNIX" else ("127.0.0.1", 0))
    if does != "starts":
        listener.listen(64 if does == "answers" else 1)
    print(folder + "/{pid}.ctl" if family == "AF_UNIX" else "%s:%d" % listener.getsockname(), flush=True)
    while does == "answers":
        with listener.accept()[0] as asked, contextlib.suppress(OSError):
            asked.recv(100)
            asked.sendall(b"{}")
    while does == "works":
        pass
    time.sleep(600)
"""
Start = Callable[[str], tuple[int, liveness.Watch]]


@pytest.fixture(params=["AF_UNIX", "AF_INET"])
def start(request: pytest.FixtureRequest, tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Iterator[Start]:
    """Starts a daemon with the given behaviour; returns its pid and its watch."""
    monkeypatch.setattr(liveness, "UNITS", tmp_path)
    started: list[subprocess.Popen[str]] = []

    def one(behaviour: str) -> tuple[int, liveness.Watch]:
        argv = [sys.executable, "-c", _DAEMON, str(tmp_path), behaviour, request.param]
        started.append(process := subprocess.Popen(argv, stdout=subprocess.PIPE, text=True))
        assert process.stdout is not None
        (tmp_path / "it.service").mkdir()
        (tmp_path / "it.service/cgroup.procs").write_text(f"{process.pid}\n")
        return process.pid, liveness.Watch("it.service", process.stdout.readline().strip(), "version\n")

    yield one
    for process in started:
        process.kill()
        process.communicate()


def stop(pid: int) -> None:
    os.kill(pid, signal.SIGSTOP)
    os.waitpid(pid, os.WUNTRACED)


def test_a_stopped_daemon_is_hung_after_a_few_probes_and_the_count_resets(start: Start):
    pid, watch = start("answers")
    stop(pid)
    assert [watch.hangs() for _ in range(liveness.IDLE_PROBES + 2)] == [*[False] * liveness.IDLE_PROBES, True, False]


def test_a_blocked_daemon_is_hung_even_with_a_full_backlog(start: Start):
    _, watch = start("waits")
    assert any(watch.hangs() for _ in range(100))


def test_a_busy_daemon_gets_the_long_timeout(start: Start, monkeypatch: pytest.MonkeyPatch):
    _, watch = start("works")
    assert not any(watch.hangs() for _ in range(liveness.IDLE_PROBES + 2))
    monkeypatch.setattr(liveness, "STUCK_S", 0.0)
    assert watch.hangs()


def test_a_response_resets_the_count(start: Start, monkeypatch: pytest.MonkeyPatch):
    pid, watch = start("answers")
    stop(pid)
    assert not any(watch.hangs() for _ in range(liveness.IDLE_PROBES))
    os.kill(pid, signal.SIGCONT)
    with monkeypatch.context() as patient:
        patient.setattr(liveness, "INTERVAL_S", 30.0)
        patient.setattr(liveness, "STUCK_S", 0.0)
        assert not watch.hangs()
    stop(pid)
    assert not any(watch.hangs() for _ in range(liveness.IDLE_PROBES))


def test_a_daemon_that_is_not_listening_is_left_to_systemd(start: Start, monkeypatch: pytest.MonkeyPatch):
    monkeypatch.setattr(liveness, "STUCK_S", 0.0)
    monkeypatch.setattr(liveness, "INTERVAL_S", 30.0)
    _, watch = start("starts")
    assert not watch.hangs()
    assert not liveness.Watch("other.service", "/nowhere", "").hangs()
