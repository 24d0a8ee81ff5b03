"""The split-brain checks (`Service.split_brain_check`): a write is accepted, rejected, or inconclusive."""

from __future__ import annotations

import base64
import http.server
import json
import os
import ssl
import subprocess
import sys
import threading
from collections.abc import Callable, Generator
from contextlib import contextmanager
from pathlib import Path
from typing import Any

import pytest

from fournines.model import Cloud
from fournines.programs import on_host
from fournines.services import catalogue
from fournines.services.galera.onhost import galera_trial
from fournines.services.galera.service import TRIAL_TABLE
from fournines.state import Vault


@pytest.mark.parametrize(
    ("code", "stderr", "accepted"),
    [
        (0, "", True),
        (1, "ERROR 1047 (08S01) at line 1: WSREP has not yet prepared node for application use", False),
        (1, "--------------\nREPLACE\n--------------\n\nERROR 1180 (HY000) at line 1: Error (Not connected)", False),
        (1, "ERROR 1213 (40001) at line 1: Deadlock found when trying to get lock", False),
        (1, "ERROR 2002 (HY000): Can't connect to local server through socket", False),
        (1, "ERROR 1146 (42S02) at line 1: Table 'fournines.trial' doesn't exist", None),
        (1, "ERROR 1049 (42000): Unknown database 'fournines'", None),
        (1, "ERROR 2026 (HY000): TLS/SSL error: certificate has expired", None),
        (127, "mariadb: not found", None),
    ],
)
def test_database_errors_are_classified(code: int, stderr: str, accepted: bool | None) -> None:
    result, seen = galera_trial.classify(code, stderr)
    assert result is accepted
    assert "REPLACE" not in seen


def run_trial(program: str, *arguments: str, path: str = "/usr/bin:/bin") -> dict[str, Any]:
    """Runs the program as a host does, from standard input."""
    done = subprocess.run(
        [sys.executable, "-", *arguments],
        input=on_host(program),
        capture_output=True,
        text=True,
        env={"PATH": path, "PYTHONPATH": os.environ.get("PYTHONPATH", "")},
        timeout=30,
        check=True,
    )
    return json.loads(done.stdout)


def test_galera_trial_writes_to_the_trial_table(tmp_path: Path) -> None:
    client = tmp_path / "mariadb"
    client.write_text(f'#!/bin/sh\n[ "$1" = --skip-ssl ] && cat > {tmp_path}/sql\n')
    client.chmod(0o755)
    assert run_trial("galera_trial.py", path=f"{tmp_path}:/usr/bin:/bin") == {"accepted": True, "seen": "committed"}
    assert (tmp_path / "sql").read_text().startswith("REPLACE INTO fournines.trial (host, at) ")
    assert "fournines.trial (host VARCHAR(255) PRIMARY KEY, at DATETIME(6) NOT NULL)" in TRIAL_TABLE


def test_hung_database_counts_as_a_rejection(tmp_path: Path) -> None:
    client = tmp_path / "mariadb"
    client.write_text("#!/bin/sh\nexec sleep 20\n")
    client.chmod(0o755)
    result = run_trial("galera_trial.py", path=f"{tmp_path}:/usr/bin:/bin")
    assert result["accepted"] is False
    assert "4 s" in result["seen"]


@contextmanager
def etcd(vault: Vault, answer: Callable[[dict[str, Any]], tuple[int, object]]) -> Generator[list[str]]:
    """A fake etcd gateway. Yields the arguments of `etcd_trial.py` for it."""

    class Gateway(http.server.BaseHTTPRequestHandler):
        def do_POST(self) -> None:
            assert self.path == "/v3/kv/deleterange"
            status, result = answer(json.loads(self.rfile.read(int(self.headers["Content-Length"]))))
            self.send_response(status)
            self.end_headers()
            self.wfile.write(json.dumps(result).encode())

        def log_message(self, format: str, *args: object) -> None:
            pass

    vault.certificate("etcd", ["127.0.0.1"])
    folder = vault.ca_file.parent
    both = folder / "both.pem"
    both.write_bytes((folder / "etcd.pem").read_bytes() + (folder / "etcd.key").read_bytes())
    tls = ssl.create_default_context(ssl.Purpose.CLIENT_AUTH, cafile=str(vault.ca_file))
    tls.verify_mode = ssl.CERT_REQUIRED
    tls.load_cert_chain(both)
    server = http.server.HTTPServer(("127.0.0.1", 0), Gateway)
    server.socket = tls.wrap_socket(server.socket, server_side=True)
    thread = threading.Thread(target=server.serve_forever)
    thread.start()
    try:
        yield [f"https://127.0.0.1:{server.server_port}", str(vault.ca_file), str(both)]
    finally:
        server.shutdown()
        thread.join()
        server.server_close()


def test_etcd_trial_deletes_a_nonexistent_key(tmp_path: Path) -> None:
    requests: list[dict[str, Any]] = []

    def deleted(body: dict[str, Any]) -> tuple[int, object]:
        requests.append(body)
        return 200, {"header": {"revision": "7"}}

    vault = Vault(tmp_path)
    with etcd(vault, deleted) as arguments:
        assert run_trial("etcd_trial.py", *arguments) == {"accepted": True, "seen": "revision 7"}
    assert [base64.b64decode(body["key"]) for body in requests] == [b"/fournines/trial"]
    assert requests[0].keys() == {"key"}, "a single key, not a range"
    refused = run_trial("etcd_trial.py", *arguments)
    assert refused["accepted"] is False
    with etcd(vault, lambda body: (503, {"error": "etcdserver: no leader"})) as arguments:
        result = run_trial("etcd_trial.py", *arguments)
    assert result["accepted"] is False
    assert "no leader" in result["seen"]
    with etcd(vault, lambda body: (404, {})) as arguments:
        assert run_trial("etcd_trial.py", *arguments)["accepted"] is None


def test_failed_certificate_verification_is_inconclusive(tmp_path: Path) -> None:
    other = Vault(tmp_path / "other")
    other.certificate("etcd", ["127.0.0.1"])
    with etcd(Vault(tmp_path / "own"), lambda body: (200, {"header": {"revision": "7"}})) as (url, _, client):
        result = run_trial("etcd_trial.py", url, str(other.ca_file), client)
        assert result["accepted"] is None
        assert "certificate verify failed" in result["seen"]
        pytest.importorskip("pika", reason="the RabbitMQ client is only installed on hosts")
        port = int(url.rpartition(":")[2])
        login = {"host": "127.0.0.1", "port": port, "user": "u", "password": "p", "authority": str(other.ca_file)}
        (tmp_path / "login.json").write_text(json.dumps(login))
        result = run_trial("rabbitmq_trial.py", str(tmp_path / "login.json"))
        assert result["accepted"] is None
        assert "certificate verify failed" in result["seen"]
        # The certificate is valid, but the server is not a broker.
        (tmp_path / "login.json").write_text(json.dumps(login | {"authority": str(tmp_path / "own" / "ca.pem")}))
        assert run_trial("rabbitmq_trial.py", str(tmp_path / "login.json"))["accepted"] is False


def test_trials_do_not_depend_on_installed_programs(cloud: Cloud) -> None:
    host = cloud.host("c1")
    trials = {name: service.split_brain_check(cloud, host) for name, service in catalogue().items()}
    assert {name for name, trial in trials.items() if trial} == {"etcd", "galera", "ovn-db", "pacemaker", "rabbitmq"}
    for trial in filter(None, trials.values()):
        for word in trial.command.argv:
            assert "/usr/local/lib/fournines" not in word, "an earlier version may have built the cloud"
