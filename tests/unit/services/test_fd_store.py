"""Connections during a server's restart, with a real process that is killed and the test acting as systemd."""

from __future__ import annotations

import os
import socket
import subprocess
import sys
from pathlib import Path

SERVER = """
import sys
from fournines.services.onhost.fd_store import stored_listener

listener = stored_listener("127.0.0.1", int(sys.argv[1]))
print(listener.getsockname()[1], flush=True)
client, _ = listener.accept()
client.sendall(b"here again")
"""


def started_by_systemd(stored: int, port: int) -> list[str]:
    """A command that starts the server with that socket, as systemd passes one from its file descriptor store."""
    passed = f'export LISTEN_PID=$$; exec 3<&{stored}; exec "$@"'
    return ["bash", "-c", passed, "bash", sys.executable, "-c", SERVER, str(port)]


def test_no_connection_is_refused_during_a_restart(tmp_path: Path) -> None:
    with socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM) as systemd:
        systemd.bind(str(tmp_path / "notify"))
        environment = {"NOTIFY_SOCKET": str(tmp_path / "notify")}
        first = subprocess.Popen(
            [sys.executable, "-c", SERVER, "0"], env=environment, stdout=subprocess.PIPE, text=True
        )
        assert first.stdout is not None
        with first:
            port = int(first.stdout.readline())
            message, stored, _, _ = socket.recv_fds(systemd, 100, 2)
            first.kill()
    assert message == b"FDSTORE=1"
    assert len(stored) == 1

    with (
        socket.create_connection(("127.0.0.1", port), timeout=60) as client,
        subprocess.Popen(started_by_systemd(stored[0], port), pass_fds=stored, stdout=subprocess.DEVNULL),
    ):
        assert client.recv(100) == b"here again"
    os.close(stored[0])


def test_stored_socket_for_another_address_is_ignored() -> None:
    with socket.create_server(("127.0.0.2", 0)) as other:
        argv = started_by_systemd(other.fileno(), 0)
        with subprocess.Popen(argv, pass_fds=(other.fileno(),), stdout=subprocess.PIPE, text=True) as server:
            assert server.stdout is not None
            port = int(server.stdout.readline())
            assert port != other.getsockname()[1]
            with socket.create_connection(("127.0.0.1", port), timeout=60) as client:
                assert client.recv(100) == b"here again"
