"""A daemon is started again when it hangs, and not when it is slow: real processes that stop, wait or work."""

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
    """Starts a daemon that does so: its pid, and who watches it."""
    monkeypatch.setattr(liveness, "UNITS", tmp_path)
    started: list[subprocess.Popen[str]] = []

    def one(does: str) -> tuple[int, liveness.Watch]:
        argv = [sys.executable, "-c", _DAEMON, str(tmp_path), does, request.param]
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


def test_one_that_is_stopped_hangs_after_some_questions_and_the_next_one_begins_anew(start: Start):
    pid, watch = start("answers")
    stop(pid)
    assert [watch.hangs() for _ in range(liveness.STILL + 2)] == [*[False] * liveness.STILL, True, False]


def test_one_that_waits_for_ever_hangs_also_once_its_queue_is_full(start: Start):
    _, watch = start("waits")
    assert any(watch.hangs() for _ in range(100))


def test_one_that_is_busy_is_left_alone_until_it_is_stuck(start: Start, monkeypatch: pytest.MonkeyPatch):
    _, watch = start("works")
    assert not any(watch.hangs() for _ in range(liveness.STILL + 2))
    monkeypatch.setattr(liveness, "STUCK", 0.0)
    assert watch.hangs()


def test_one_that_goes_on_begins_anew(start: Start, monkeypatch: pytest.MonkeyPatch):
    pid, watch = start("answers")
    stop(pid)
    assert not any(watch.hangs() for _ in range(liveness.STILL))
    os.kill(pid, signal.SIGCONT)
    with monkeypatch.context() as patient:
        patient.setattr(liveness, "LOOK", 30.0)
        patient.setattr(liveness, "STUCK", 0.0)
        assert not watch.hangs()
    stop(pid)
    assert not any(watch.hangs() for _ in range(liveness.STILL))


def test_one_that_does_not_listen_or_run_is_left_to_systemd(start: Start, monkeypatch: pytest.MonkeyPatch):
    monkeypatch.setattr(liveness, "STUCK", 0.0)
    monkeypatch.setattr(liveness, "LOOK", 30.0)
    _, watch = start("starts")
    assert not watch.hangs()
    assert not liveness.Watch("other.service", "/nowhere", "").hangs()
