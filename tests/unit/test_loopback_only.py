"""The guard that keeps unit tests on loopback. The refused destinations here are never handed to the kernel or ssh."""

import os
import socket
import subprocess

import loopback_only
import pytest

DOCUMENTATION = "192.0.2.1"


@pytest.fixture
def passed():
    return []


@pytest.fixture
def log(monkeypatch, tmp_path, passed):
    """A guard in front of socket methods and an `ssh` that only record their destination."""
    for name in ("connect", "connect_ex", "sendto"):
        monkeypatch.setattr(socket.socket, name, lambda self, *args: passed.append(args[-1][0]))
    (tmp_path / "bin").mkdir()
    (tmp_path / "bin/ssh").write_text('#!/bin/sh\n[ "$1" = -G ] && echo "hostname $2" || echo "reached $1"\n')
    (tmp_path / "bin/ssh").chmod(0o755)
    monkeypatch.setenv("PATH", str(tmp_path / "bin"), prepend=os.pathsep)
    return loopback_only.install(monkeypatch, tmp_path)


@pytest.mark.parametrize(("method", "data"), [("connect", ()), ("connect_ex", ()), ("sendto", (b"",))])
def test_sockets_reach_only_loopback(log, passed, method, data):
    with socket.socket() as client:
        getattr(client, method)(*data, ("127.0.0.2", 22))
        with pytest.raises(OSError, match="unreachable"):
            getattr(client, method)(*data, (DOCUMENTATION, 22))
    assert (passed, log.read_text()) == (["127.0.0.2"], f"socket {DOCUMENTATION}\n")


def test_ssh_reaches_only_loopback(log):
    near, far = (subprocess.run(["ssh", host], capture_output=True, text=True) for host in ("::1", DOCUMENTATION))
    assert (near.stdout, far.stdout, far.returncode) == ("reached ::1\n", "", 255)
    assert log.read_text() == f"ssh {DOCUMENTATION}\n"
