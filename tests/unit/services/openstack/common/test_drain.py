"""The pieces by which an API leaves service and returns to it."""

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
from fournines.services.render import LOADS


def test_it_reads_the_address_from_what_was_rendered_for_uwsgi(tmp_path: Path):
    path = tmp_path / "uwsgi.ini"
    path.write_text(uwsgi_ini(wsgi_file="/usr/bin/api", address="10.0.0.1", port=5000, processes=1, threads=2))
    assert drain.listens(str(path)) == drain.listens("10.0.0.1:5000") == ("10.0.0.1", 5000)


def test_it_sees_connections_in_the_listen_queue_and_taken_ones_but_no_others():
    with socket.create_server(("127.0.0.1", 0)) as server, socket.create_server(("127.0.0.2", 0)) as other:
        address, port = server.getsockname()

        def count() -> int:
            with open("/proc/net/tcp", encoding="ascii") as file:
                return drain.still_open(file, address, port)

        assert count() == 0, "a listener is no connection"
        with socket.create_connection((address, port)), socket.create_connection(other.getsockname()):
            assert count() == 1, "nobody has taken it yet"
            taken, _ = server.accept()
            assert count() == 1
        assert count() == 1, "the client asks no more but may still wait for the answer"
        taken.close()
        assert count() == 0


@pytest.mark.parametrize(("status", "good"), [(200, True), (300, True), (401, True), (500, False), (503, False)])
def test_an_application_that_fails_is_no_answer(status: int, good: bool):
    class Handler(http.server.BaseHTTPRequestHandler):
        def do_GET(self) -> None:
            self.send_response(status)
            self.end_headers()

        def log_message(self, format: str, *args: object) -> None:
            pass

    with http.server.HTTPServer(("127.0.0.1", 0), Handler) as server:
        threading.Thread(target=server.serve_forever, daemon=True).start()
        assert drain.answers("127.0.0.1", server.server_port) is good
        server.shutdown()
    assert not drain.answers("127.0.0.1", server.server_port)


def test_rules_name_one_server_and_spare_its_neighbours():
    refused, taken = (drain.rules("10.0.0.1", 5000, refuse=refuse) for refuse in (True, False))
    assert "add element inet fournines_drain closed { 10.0.0.1 . 5000 }" in refused
    assert "delete" not in refused, "other servers stay closed, and the rule is one"
    assert taken == refused + "delete element inet fournines_drain closed { 10.0.0.1 . 5000 }\n"


def test_waiting_for_the_last_connection_is_bounded(
    monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str]
):
    monkeypatch.setattr(drain, "LAST", 0.3)
    with socket.create_server(("127.0.0.1", 0)) as server, socket.create_connection(server.getsockname()):
        drain.wait_for_the_last(*server.getsockname())
    assert "still open after 0.3 s" in capsys.readouterr().out


def test_nobody_waits_for_a_server_that_has_ended(capsys: pytest.CaptureFixture[str]):
    server = subprocess.Popen(["true"])
    server.wait()
    assert not drain.wait_for_the_first("127.0.0.1", 9, str(server.pid))
    assert "has ended" in capsys.readouterr().out


def test_waiting_for_the_first_answer_is_bounded(monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str]):
    monkeypatch.setattr(drain, "FIRST", 0.3)
    assert drain.wait_for_the_first("127.0.0.1", 9, str(os.getpid()))
    assert "gives no answer after" in capsys.readouterr().out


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
    """Sets what HAProxy says of its servers."""
    path = tmp_path / "haproxy.sock"
    monkeypatch.setattr(drain, "HAPROXY", str(path))
    says = {"status": "UP"}

    def serve(listener: socket.socket) -> None:
        while True:
            try:
                asked, _ = listener.accept()
            except OSError:
                return
            with asked:
                asked.recv(100)
                asked.sendall(_STATS.format(**says).encode())

    with socket.socket(socket.AF_UNIX) as listener:
        listener.bind(str(path))
        listener.listen()
        thread = threading.Thread(target=serve, args=(listener,), daemon=True)
        thread.start()
        yield says
        listener.shutdown(socket.SHUT_RDWR)
        thread.join()


def test_all_other_servers_of_the_same_api_have_to_be_up(haproxy: dict[str, str]):
    assert drain.all_others_serve("10.0.0.2", 5000)
    assert not drain.all_others_serve("10.0.0.2", 9292), "its own, and one that is down"
    haproxy["status"] = "DOWN"
    assert not drain.all_others_serve("10.0.0.2", 5000), "one is missed"


def test_where_no_haproxy_is_nobody_else_is_known_to_serve(tmp_path: Path, monkeypatch: pytest.MonkeyPatch):
    monkeypatch.setattr(drain, "HAPROXY", str(tmp_path / "none"))
    assert not drain.all_others_serve("10.0.0.2", 5000)


@pytest.mark.parametrize(
    ("boots", "missed_after", "opens_after"), [(True, 300, 300), (True, 0, 100), (False, 300, 100), (True, 999, 540)]
)
def test_a_server_that_still_loads_stays_closed_while_its_host_boots_and_others_serve(
    tmp_path: Path,
    monkeypatch: pytest.MonkeyPatch,
    haproxy: dict[str, str],
    boots: bool,
    missed_after: int,
    opens_after: int,
):
    now, opened = [0.0], list[float]()

    def answers(address: str, port: int) -> bool:
        now[0] += 5
        haproxy["status"] = "UP" if now[0] < missed_after else "DOWN"
        return False

    def nft(script: str) -> None:
        opened.append(now[0])

    def sleep(seconds: float) -> None:
        pass

    monkeypatch.setenv("MAINPID", str(os.getpid()))
    monkeypatch.setattr(drain, "time", SimpleNamespace(monotonic=lambda: now[0], sleep=sleep))
    monkeypatch.setattr(drain, "LOADS", str(tmp_path / "loads"))
    monkeypatch.setattr(drain, "host_starts", lambda: boots)
    monkeypatch.setattr(drain, "answers", answers)
    monkeypatch.setattr(drain, "nft", nft)
    drain.open_when_ready("10.0.0.2", 5000)
    assert opened == [opens_after]


def test_a_server_waits_for_what_loads_beside_it_only_while_others_serve(tmp_path: Path, haproxy: dict[str, str]):
    lock = tmp_path / "loads"
    with open(lock, "w") as loading, open(lock, "w") as loaded:
        fcntl.flock(loading, fcntl.LOCK_SH)
        own = (loaded, "10.0.0.2", 5000, str(os.getpid()))
        waits = threading.Thread(target=drain.wait_for_the_rest, args=(*own, math.inf), daemon=True)
        waits.start()
        time.sleep(0.5)
        assert waits.is_alive(), "its host still loads another application"
        fcntl.flock(loading, fcntl.LOCK_UN)
        waits.join(60)
        assert not waits.is_alive()

        fcntl.flock(loading, fcntl.LOCK_SH)
        with subprocess.Popen(["true"]) as ended:
            pass
        drain.wait_for_the_rest(loaded, "10.0.0.2", 5000, str(ended.pid), math.inf)
        drain.wait_for_the_rest(*own, time.monotonic() + 0.1)
        haproxy["status"] = "DOWN"
        drain.wait_for_the_rest(*own, math.inf)
        fcntl.flock(loading, fcntl.LOCK_EX | fcntl.LOCK_NB)  # Whoever opens keeps nobody from loading.


def test_systemd_waits_for_an_api_longer_than_it_is_kept_closed():
    assert float(LOADS[1]) > drain.BOOT
