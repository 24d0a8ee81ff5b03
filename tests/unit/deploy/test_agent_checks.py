"""Checks, waits and steps, against real sockets and programs on loopback."""

from __future__ import annotations

import json
import socket
import ssl
import sys
import threading
import time
from collections.abc import Generator
from contextlib import contextmanager
from http.server import BaseHTTPRequestHandler, HTTPServer
from pathlib import Path
from typing import Any

import pytest
from deploy_support import LocalHost

from fournines.deploy.agent.checks import evaluate, evaluate_all
from fournines.model.steps import Check, Command, Http, Tcp, Tls
from fournines.state import Vault, masking


class Handler(BaseHTTPRequestHandler):
    def do_GET(self) -> None:
        status = int(self.path.strip("/"))
        self.send_response(status)
        self.end_headers()
        self.wfile.write(b"the database\nis away")

    def log_message(self, format: str, *args: object) -> None:
        pass


@contextmanager
def http_server() -> Generator[int]:
    server = HTTPServer(("127.0.0.1", 0), Handler)
    thread = threading.Thread(target=server.serve_forever, kwargs={"poll_interval": 0.01})
    thread.start()
    try:
        yield server.server_port
    finally:
        server.shutdown()
        server.server_close()
        thread.join()


def run_check(check: Check, limit: float = 60) -> dict[str, Any]:
    return evaluate(check.as_data(), limit)


def free_port() -> int:
    with socket.socket() as probe:
        probe.bind(("127.0.0.1", 0))
        return int(probe.getsockname()[1])


def test_http() -> None:
    with http_server() as port:
        good = run_check(Http(awaits="", url=f"http://127.0.0.1:{port}/200"))
        bad = run_check(Http(awaits="", url=f"http://127.0.0.1:{port}/503"))
        also = run_check(Http(awaits="", url=f"http://127.0.0.1:{port}/300", status=(200, 300)))
    assert (good["ok"], good["seen"]) == (True, "HTTP/1.0 200 OK")
    assert (bad["ok"], bad["seen"]) == (False, "HTTP/1.0 503 Service Unavailable the database is away")
    assert also["ok"]


def test_http_with_required_text() -> None:
    with http_server() as port:
        good = run_check(Http(awaits="", url=f"http://127.0.0.1:{port}/403", status=(403,), says="is away"))
        other = run_check(Http(awaits="", url=f"http://127.0.0.1:{port}/403", status=(403,), says="is here"))
        bad = run_check(Http(awaits="", url=f"http://127.0.0.1:{port}/503", status=(403,), says="is away"))
    assert (good["ok"], good["seen"]) == (True, "HTTP/1.0 403 Forbidden")
    assert (other["ok"], other["seen"]) == (False, "HTTP/1.0 403 Forbidden the database is away")
    assert not bad["ok"]


def test_http_times_out_while_the_server_keeps_sending() -> None:
    with socket.create_server(("127.0.0.1", 0)) as server:

        def drip() -> None:
            connection, _ = server.accept()
            with connection:
                for _ in range(600):
                    try:
                        connection.sendall(b"H")
                    except OSError:
                        return
                    time.sleep(0.05)

        thread = threading.Thread(target=drip)
        thread.start()
        port = server.getsockname()[1]
        result = run_check(Http(awaits="", url=f"http://127.0.0.1:{port}/", timeout=0.4))
        thread.join()
    assert not result["ok"]
    assert result["seconds"] < 20, "the server would keep sending for longer"


def test_tcp() -> None:
    with socket.create_server(("127.0.0.1", 0)) as server:
        assert run_check(Tcp(awaits="", address="127.0.0.1", port=server.getsockname()[1]))["ok"]
    refused = run_check(Tcp(awaits="", address="127.0.0.1", port=free_port()))
    assert not refused["ok"]
    assert "refused" in refused["seen"]


@pytest.mark.parametrize(
    ("check", "ok", "seen"),
    [
        (Command(awaits="", argv=("echo", "synced")), True, "synced\n"),
        (Command(awaits="", argv=("sh", "-c", "echo donor; exit 1")), False, "donor\n"),
        (Command(awaits="", argv=("sh", "-c", "echo why >&2; exit 1")), False, "why"),
        (Command(awaits="", argv=("false",)), False, "exit 1"),
        (
            Command(awaits="", argv=("/no/such/program",)),
            False,
            "cannot run /no/such/program: No such file or directory",
        ),
        (Command(awaits="", argv=("cat",), stdin="hunter2"), True, "hunter2"),
        (Command(awaits="", argv=("cat",), stdin="hunter2", secret=True), True, ""),
        (Command(awaits="", argv=("sh", "-c", "cat; exit 1"), stdin="hunter2", secret=True), False, "hunter2"),
        (Command(awaits="", argv=("sleep", "20"), timeout=0.2), False, "timed out after 0.2 s"),
    ],
)
def test_command(check: Command, ok: bool, seen: str) -> None:
    result = run_check(check)
    assert (result["ok"], result["seen"]) == (ok, seen)
    assert result["seconds"] < 10


def test_command_output_is_cut_at_64_kib() -> None:
    result = run_check(Command(awaits="", argv=("head", "-c", "100000", "/dev/zero")))
    assert len(result["seen"]) == 64 * 1024


def test_a_program_that_leaves_a_daemon_behind_is_not_waited_for(tmp_path: Path) -> None:
    pid = tmp_path / "pid"
    result = run_check(Command(awaits="", argv=("sh", "-c", f"sleep 30 & echo $! > {pid}; echo up")))
    try:
        assert (result["ok"], result["seen"]) == (True, "up\n")
        assert result["seconds"] < 10
    finally:
        import os
        import signal

        os.kill(int(pid.read_text()), signal.SIGKILL)


def test_checks_of_one_look_run_at_once_and_within_its_limit(host: LocalHost) -> None:
    checks = {str(number): Command(awaits="", argv=("sleep", "1")).as_data() for number in range(6)}
    checks["hung"] = Command(awaits="", argv=("sleep", "60"), timeout=60).as_data()
    answer = host.ask("look", resources=[], checks=checks, limit=5)
    # Run sequentially, the last one would have timed out.
    assert [answer["checks"][str(number)]["ok"] for number in range(6)] == [True] * 6
    assert answer["checks"]["hung"]["seen"] == "timed out after 5 s"
    assert answer["seconds"] < 50


def test_an_overloaded_host_runs_one_check_per_core(monkeypatch, tmp_path) -> None:
    monkeypatch.setattr("os.cpu_count", lambda: 1)
    monkeypatch.setattr("os.getloadavg", lambda: (9, 9, 9))
    monkeypatch.setattr("fournines.deploy.agent.checks._STAGGER_S", 60)
    alone = f"mkdir {tmp_path}/lock && sleep 0.1 && rmdir {tmp_path}/lock"
    checks = {name: Command(awaits="", argv=("sh", "-c", alone, name)).as_data() for name in "abc"}
    assert [each["ok"] for each in evaluate_all(checks, 60, ramp=60).values()] == [True] * 3


def test_wait_streams_progress_then_the_result(host: LocalHost) -> None:
    flag = host.path("/flag")
    updates: list[tuple[str, float]] = []

    def progress(text: str, seconds: float) -> None:
        updates.append((text, seconds))
        if len(updates) == 2:
            flag.touch()

    check = Command(awaits="", argv=("sh", "-c", f"echo not yet; test -e {flag}"))
    answer = host.ask("wait", progress, check=check.as_data(), bound=30)
    assert answer["ok"]
    assert {text for text, _ in updates} == {"not yet\n"}
    assert 1 < updates[0][1] < updates[1][1]


def test_wait_times_out(host: LocalHost) -> None:
    check = Tcp(awaits="", address="127.0.0.1", port=free_port())
    answer = host.ask("wait", check=check.as_data(), bound=0.6)
    assert not answer["ok"]
    assert "refused" in answer["seen"]
    assert 0.6 <= answer["seconds"] < 30


def test_the_last_attempt_of_a_wait_is_not_cut_short(host: LocalHost) -> None:
    """A check that starts just before the deadline must finish, or the operator sees only "timed out"."""
    check = Command(awaits="", argv=("sh", "-c", "sleep 1; echo joining; false"))
    assert host.ask("wait", check=check.as_data(), bound=1.5)["seen"] == "joining\n"


def test_a_wait_gives_a_slow_program_more_time(host: LocalHost) -> None:
    """At its low priority on a busy host, a check can exceed its timeout in every attempt."""
    check = Command(awaits="", argv=("sleep", "0.5"), timeout=0.2)
    assert host.ask("wait", check=check.as_data(), bound=60)["ok"]


def step(host: LocalHost, done: Command, run: Command, bound: float = 1) -> dict[str, Any]:
    return host.ask("run", name="x", command=run.as_data(), done=done.as_data(), bound=bound)


def test_step(host: LocalHost) -> None:
    flag = host.path("/flag")
    done = Command(awaits="", argv=("test", "-e", str(flag)))
    failed = step(host, done, Command(awaits="", argv=("sh", "-c", "echo no such table >&2; exit 3")))
    assert (failed["exit"], failed["stderr"], failed["done"]["ok"]) == (3, "no such table\n", False)
    not_yet = step(host, done, Command(awaits="", argv=("true",)), bound=0.3)
    assert (not_yet["exit"], not_yet["done"]["ok"]) == (0, False)
    ran = step(host, done, Command(awaits="", argv=("sh", "-c", f"cat > {flag}"), stdin="content"))
    assert (ran["skipped"], ran["done"]["ok"], flag.read_text()) == (False, True, "content")
    assert step(host, done, Command(awaits="", argv=("false",)))["skipped"]


def test_a_failing_step_counts_as_done_if_its_check_passes(host: LocalHost) -> None:
    flag = host.path("/flag")
    done = Command(awaits="", argv=("test", "-e", str(flag)))
    ran = step(host, done, Command(awaits="", argv=("sh", "-c", f"touch {flag}; exit 1")))
    assert (ran["exit"], ran["done"]["ok"]) == (1, True)


def test_a_secret_step_that_succeeds_shows_nothing(host: LocalHost, tmp_path: Path) -> None:
    (tmp_path / "password").write_text("hunter2\n")
    masking.protect([tmp_path / "password"])
    done = Command(awaits="", argv=("sh", "-c", "cat; false"), stdin="hunter2", secret=True)
    run = Command(awaits="", argv=("sh", "-c", "cat; cat >&2"), stdin="hunter2", secret=True)
    answer = step(host, done, run, bound=0.2)
    assert (answer["stdout"], answer["stderr"]) == ("", "")
    assert answer["done"]["seen"] == "***"
    assert "hunter2" not in str(answer)


@contextmanager
def tls_server(pem: Path, ca: Path | None = None) -> Generator[int]:
    """With `ca`, the server requires a client certificate from that CA."""
    context = ssl.create_default_context(ssl.Purpose.CLIENT_AUTH, cafile=ca)
    context.load_cert_chain(pem)
    context.maximum_version = ssl.TLSVersion.TLSv1_2  # So that the client sees a rejection during its handshake.
    context.verify_mode = ssl.CERT_REQUIRED if ca else ssl.CERT_NONE
    server = HTTPServer(("127.0.0.1", 0), Handler)
    server.handle_error = lambda request, client_address: None
    server.socket = context.wrap_socket(server.socket, server_side=True)
    thread = threading.Thread(target=server.serve_forever, kwargs={"poll_interval": 0.01})
    thread.start()
    try:
        yield server.server_port
    finally:
        server.shutdown()
        server.server_close()
        thread.join()


def test_tls(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    vault = Vault(tmp_path / "vault")
    pem = tmp_path / "m.pem"
    pem.write_text("".join(vault.certificate("m", ["127.0.0.1"])))
    # The host's trust store.
    monkeypatch.setenv("SSL_CERT_FILE", str(vault.ca_file))
    with tls_server(pem) as port:
        good = run_check(Tls(awaits="", address="127.0.0.1", port=port))
    held = vault.certificates()["m"]
    assert good["ok"]
    shown = json.loads(good["seen"])
    assert shown["not_after"] == held.not_valid_after_utc.timestamp()
    assert int(shown["serial"], 16) == held.serial_number
    with tls_server(pem, ca=vault.ca_file) as port:
        assert run_check(Tls(awaits="", address="127.0.0.1", port=port, own=str(pem)))["ok"]
        assert "SSL" in run_check(Tls(awaits="", address="127.0.0.1", port=port))["seen"]
    monkeypatch.setenv("SSL_CERT_FILE", str(Vault(tmp_path / "another").ca_file))
    with tls_server(pem) as port:
        assert "CERTIFICATE_VERIFY_FAILED" in run_check(Tls(awaits="", address="127.0.0.1", port=port))["seen"]


def test_a_check_fails_while_one_of_its_units_is_inactive(inside: LocalHost) -> None:
    units = ("nova-api.service", "nova-conductor.service", "nova-scheduler.service")
    for unit in units:
        inside.set_unit(unit, active="active", sub="running")
    with http_server() as port:
        check = Http(awaits="", url=f"http://127.0.0.1:{port}/200", units=units)
        assert run_check(check)["ok"]
        # A unit that exits on every start, between two restarts.
        inside.set_unit("nova-conductor.service", active="activating", sub="auto-restart")
        assert run_check(check) | {"seconds": 0} == {
            "ok": False,
            "seen": "nova-conductor.service is activating (auto-restart)",
            "seconds": 0,
        }
        inside.set_unit("nova-conductor.service", active="reloading", sub="reload")
        assert run_check(check)["ok"]
        # The check's own failure takes precedence.
        inside.set_unit("nova-scheduler.service", active="failed", sub="failed")
        assert "503" in run_check(Http(awaits="", url=f"http://127.0.0.1:{port}/503", units=units))["seen"]


ANSWERS = """
import json, os, sys
asked = json.load(sys.stdin)
print(json.dumps([[each["good"], f"{each['name']}, of {len(asked)} in {os.getpid()}"] for each in asked]))
"""


def batched(name: str, *, good: bool = True, program: str = ANSWERS, secret: bool = False) -> dict[str, Any]:
    stdin = json.dumps({"name": name, "good": good})
    argv = (sys.executable, "-ISc", program)
    return Command(awaits=name, argv=argv, stdin=stdin, secret=secret, batch=True).as_data()


def test_batched_checks_share_one_run() -> None:
    asked = {"a": batched("a"), "b": batched("b", good=False), "c": batched("c", secret=True)}
    other = Command(awaits="", argv=("echo", "by itself")).as_data()
    seen = evaluate_all({**asked, "other": other}, 60)
    assert {name: each["ok"] for name, each in seen.items()} == {"a": True, "b": False, "c": True, "other": True}
    (text, run), (_, also) = (seen[name]["seen"].split(" in ") for name in "ab")
    assert (text, run) == ("a, of 3", also)
    assert (seen["c"]["seen"], seen["other"]["seen"]) == ("", "by itself\n")
    assert evaluate(asked["b"])["seen"].startswith("b, of 1 in "), "a batch of one works too"


@pytest.mark.parametrize(
    ("program", "seen"),
    [
        ("import sys; sys.exit('the database is away')", "the database is away"),
        ("print('[[true, \"one answer for two\"]]')", '[[true, "one answer for two"]]'),
        ("pass", "exit 0"),
    ],
)
def test_an_incomplete_batch_result_fails_all_its_checks(program: str, seen: str) -> None:
    found = evaluate_all({name: batched(name, program=program) for name in "ab"}, 60)
    assert [(found[name]["ok"], found[name]["seen"]) for name in "ab"] == [(False, seen)] * 2


def test_identical_checks_run_once(tmp_path: Path) -> None:
    count = Command(awaits="health", argv=("sh", "-c", f"echo once >>{tmp_path}/runs; cat {tmp_path}/runs"))
    seen = evaluate_all({"health": count.as_data(), "facts": {**count.as_data(), "awaits": "facts"}}, 60)
    assert [seen[name]["seen"] for name in ("health", "facts")] == ["once\n"] * 2
