"""Draining an API server, and returning it to service."""

from __future__ import annotations

import fcntl
import http.server
import math
import os
import socket
import subprocess
import threading
import time
from pathlib import Path
from types import SimpleNamespace

import pytest

from fournines.services.openstack.common.onhost import drain
from fournines.services.openstack.common.uwsgi import uwsgi_ini
from fournines.services.render import START_TIMEOUT


def test_the_address_is_read_from_the_uwsgi_ini(tmp_path: Path):
    path = tmp_path / "uwsgi.ini"
    path.write_text(uwsgi_ini(wsgi_file="/usr/bin/api", address="10.0.0.1", port=5000, processes=1, threads=2))
    assert drain.listen_address(str(path)) == drain.listen_address("10.0.0.1:5000") == ("10.0.0.1", 5000)


def test_queued_and_accepted_connections_count_as_open():
    with socket.create_server(("127.0.0.1", 0)) as server, socket.create_server(("127.0.0.2", 0)) as other:
        address, port = server.getsockname()

        def count() -> int:
            with open("/proc/net/tcp", encoding="ascii") as file:
                return drain.still_open(file, address, port)

        assert count() == 0, "a listener is no connection"
        with socket.create_connection((address, port)), socket.create_connection(other.getsockname()):
            assert count() == 1, "in the listen queue"
            accepted, _ = server.accept()
            assert count() == 1
        assert count() == 1, "CLOSE_WAIT: the client may still await the response"
        accepted.close()
        assert count() == 0


@pytest.mark.parametrize(("status", "good"), [(200, True), (300, True), (401, True), (500, False), (503, False)])
def test_a_server_error_is_not_a_response(status: int, good: bool):
    class Handler(http.server.BaseHTTPRequestHandler):
        def do_GET(self) -> None:
            self.send_response(status)
            self.end_headers()

        def log_message(self, format: str, *args: object) -> None:
            pass

    with http.server.HTTPServer(("127.0.0.1", 0), Handler) as server:
        threading.Thread(target=server.serve_forever, daemon=True).start()
        assert drain.responds("127.0.0.1", server.server_port) is good
        server.shutdown()
    assert not drain.responds("127.0.0.1", server.server_port)


def test_rules_affect_only_one_server():
    refused, reopened = (drain.rules("10.0.0.1", 5000, refuse=refuse) for refuse in (True, False))
    assert "add element inet fournines_drain closed { 10.0.0.1 . 5000, 10.0.0.1 . 15000 }" in refused
    assert "delete" not in refused, "other servers share the rule and must stay closed"
    assert reopened == refused + "delete element inet fournines_drain closed { 10.0.0.1 . 5000, 10.0.0.1 . 15000 }\n"


def test_draining_times_out(monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str]):
    monkeypatch.setattr(drain, "DRAIN_TIMEOUT", 0.3)
    with socket.create_server(("127.0.0.1", 0)) as server, socket.create_connection(server.getsockname()):
        drain.wait_until_drained(*server.getsockname())
    assert "after 0.3 s" in capsys.readouterr().out


def test_waiting_stops_when_the_server_has_exited(capsys: pytest.CaptureFixture[str]):
    server = subprocess.Popen(["true"])
    server.wait()
    assert not drain.wait_until_ready("127.0.0.1", 9, str(server.pid))
    assert "exited" in capsys.readouterr().out


def test_waiting_for_readiness_times_out(monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str]):
    monkeypatch.setattr(drain, "READY_TIMEOUT", 0.3)
    assert drain.wait_until_ready("127.0.0.1", 9, str(os.getpid()))
    assert "no response" in capsys.readouterr().out


_STATS = """\
# pxname,svname,status,addr,
keystone,FRONTEND,OPEN,,
keystone,c1,{status},10.0.0.1:5000,
keystone,c2,DOWN,10.0.0.2:5000,
keystone,c3,UP,10.0.0.3:5000,
keystone,BACKEND,UP,,
keystone-prompt,c1,DOWN,10.0.0.1:5000,
keystone-prompt,c2,DOWN,10.0.0.2:5000,
glance,c1,DOWN,10.0.0.1:9292,
glance,c2,UP,10.0.0.2:9292,

"""


@pytest.fixture
def haproxy(tmp_path: Path, monkeypatch: pytest.MonkeyPatch):
    """A fake HAProxy stats socket. Yields the status that it reports for c1's Keystone."""
    path = tmp_path / "haproxy.sock"
    monkeypatch.setattr(drain, "HAPROXY", str(path))
    reported = {"status": "UP"}

    def serve(listener: socket.socket) -> None:
        while True:
            try:
                client, _ = listener.accept()
            except OSError:
                return
            with client:
                client.recv(100)
                client.sendall(_STATS.format(**reported).encode())

    with socket.socket(socket.AF_UNIX) as listener:
        listener.bind(str(path))
        listener.listen()
        thread = threading.Thread(target=serve, args=(listener,), daemon=True)
        thread.start()
        yield reported
        listener.shutdown(socket.SHUT_RDWR)
        thread.join()


def test_all_peers_of_the_same_api_must_be_up(haproxy: dict[str, str]):
    assert drain.all_peers_up("10.0.0.2", 5000)
    assert not drain.all_peers_up("10.0.0.2", 9292), "the only peer is down"
    haproxy["status"] = "DOWN"
    assert not drain.all_peers_up("10.0.0.2", 5000), "one of two peers is down"


def test_without_haproxy_peers_count_as_down(tmp_path: Path, monkeypatch: pytest.MonkeyPatch):
    monkeypatch.setattr(drain, "HAPROXY", str(tmp_path / "none"))
    assert not drain.all_peers_up("10.0.0.2", 5000)


@pytest.mark.parametrize(
    ("boots", "peer_down_after", "opens_after"), [(True, 300, 300), (True, 0, 100), (False, 300, 100), (True, 999, 540)]
)
def test_a_loading_server_stays_closed_during_boot_while_peers_are_up(
    tmp_path: Path,
    monkeypatch: pytest.MonkeyPatch,
    haproxy: dict[str, str],
    boots: bool,
    peer_down_after: int,
    opens_after: int,
):
    now, opened = [0.0], list[float]()

    def responds(address: str, port: int) -> bool:
        now[0] += 5
        haproxy["status"] = "UP" if now[0] < peer_down_after else "DOWN"
        return False

    def nft(script: str) -> None:
        opened.append(now[0])

    def sleep(seconds: float) -> None:
        pass

    monkeypatch.setenv("MAINPID", str(os.getpid()))
    monkeypatch.setattr(drain, "time", SimpleNamespace(monotonic=lambda: now[0], sleep=sleep))
    monkeypatch.setattr(drain, "LOAD_LOCK", str(tmp_path / "loads"))
    monkeypatch.setattr(drain, "is_booting", lambda: boots)
    monkeypatch.setattr(drain, "responds", responds)
    monkeypatch.setattr(drain, "nft", nft)
    drain.open_when_ready("10.0.0.2", 5000)
    assert opened == [opens_after]


def test_a_server_waits_for_other_applications_only_while_peers_are_up(tmp_path: Path, haproxy: dict[str, str]):
    lock = tmp_path / "loads"
    with open(lock, "w") as loading, open(lock, "w") as loaded:
        fcntl.flock(loading, fcntl.LOCK_SH)
        arguments = (loaded, "10.0.0.2", 5000, str(os.getpid()))
        waits = threading.Thread(target=drain.wait_for_other_applications, args=(*arguments, math.inf), daemon=True)
        waits.start()
        time.sleep(0.5)
        assert waits.is_alive(), "another application is still loading"
        fcntl.flock(loading, fcntl.LOCK_UN)
        waits.join(60)
        assert not waits.is_alive()

        fcntl.flock(loading, fcntl.LOCK_SH)
        with subprocess.Popen(["true"]) as exited:
            pass
        drain.wait_for_other_applications(loaded, "10.0.0.2", 5000, str(exited.pid), math.inf)
        drain.wait_for_other_applications(*arguments, time.monotonic() + 0.1)
        haproxy["status"] = "DOWN"
        drain.wait_for_other_applications(*arguments, math.inf)
        fcntl.flock(loading, fcntl.LOCK_EX | fcntl.LOCK_NB)  # The waiter has left no lock behind.


def test_the_start_timeout_exceeds_the_boot_timeout():
    assert float(START_TIMEOUT[1]) > drain.BOOT_TIMEOUT
