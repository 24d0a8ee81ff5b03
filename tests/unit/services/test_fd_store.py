"""Who asks while a server starts again, with a real process that is killed and systemd's part played by the test."""

from __future__ import annotations

import os
import socket
import subprocess
import sys
from pathlib import Path

SERVER = """
import sys
from fournines.services.onhost.fd_store import kept_port

listener = kept_port("127.0.0.1", int(sys.argv[1]))
print(listener.getsockname()[1], flush=True)
client, _ = listener.accept()
client.sendall(b"here again")
"""


def started_by_systemd(kept: int, port: int) -> list[str]:
    """With that socket, as a unit is whose earlier process left it."""
    passed = f'export LISTEN_PID=$$; exec 3<&{kept}; exec "$@"'
    return ["bash", "-c", passed, "bash", sys.executable, "-c", SERVER, str(port)]


def test_nobody_is_refused_while_the_server_starts_again(tmp_path: Path) -> None:
    with socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM) as systemd:
        systemd.bind(str(tmp_path / "notify"))
        environment = {"NOTIFY_SOCKET": str(tmp_path / "notify")}
        first = subprocess.Popen(
            [sys.executable, "-c", SERVER, "0"], env=environment, stdout=subprocess.PIPE, text=True
        )
        assert first.stdout is not None
        with first:
            port = int(first.stdout.readline())
            said, kept, _, _ = socket.recv_fds(systemd, 100, 2)
            first.kill()
    assert said == b"FDSTORE=1"
    assert len(kept) == 1

    with (
        socket.create_connection(("127.0.0.1", port), timeout=60) as client,
        subprocess.Popen(started_by_systemd(kept[0], port), pass_fds=kept, stdout=subprocess.DEVNULL),
    ):
        assert client.recv(100) == b"here again"
    os.close(kept[0])


def test_one_that_was_kept_for_another_address_is_left() -> None:
    with socket.create_server(("127.0.0.2", 0)) as other:
        argv = started_by_systemd(other.fileno(), 0)
        with subprocess.Popen(argv, pass_fds=(other.fileno(),), stdout=subprocess.PIPE, text=True) as server:
            assert server.stdout is not None
            port = int(server.stdout.readline())
            assert port != other.getsockname()[1]
            with socket.create_connection(("127.0.0.1", port), timeout=60) as client:
                assert client.recv(100) == b"here again"
