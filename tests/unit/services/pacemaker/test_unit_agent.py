"""A generated OCF agent, with a stand-in for systemctl and real servers on the loopback."""

import socket
import subprocess
import sys
import threading
from http.server import BaseHTTPRequestHandler, HTTPServer
from pathlib import Path
from xml.etree import ElementTree

import pytest

from fournines.model.ports import Serving
from fournines.services.pacemaker import agents

SYSTEMCTL = """#!/bin/sh
cd "$(dirname "$0")"
case $1 in
show) printf 'LoadState=loaded\\nActiveState=%s\\nJob=\\nNRestarts=%s\\n' "$(cat state)" "$(cat restarts)" ;;
is-active) grep -qx active state ;;
start) cp started state ;;
stop) echo inactive > state ;;
esac
"""


class Daemon:
    """An API under its agent, and its database."""

    def __init__(self, folder):
        self.folder, self.status, self.database_up = folder, 200, True
        daemon = self

        class Handler(BaseHTTPRequestHandler):
            def do_GET(self):
                self.send_response(daemon.status)
                self.end_headers()

        self.api, self.database = HTTPServer(("127.0.0.1", 0), Handler), socket.create_server(("127.0.0.1", 0))
        for work in (self.api.serve_forever, self._greet):
            threading.Thread(target=work, daemon=True).start()
        needs = (f"mysql://127.0.0.1:{self.database.getsockname()[1]}",)
        source = agents.source(Serving("api", port=self.api.server_port, needs=needs), "127.0.0.1")
        self.set(agent=source, systemctl=SYSTEMCTL, state="active", started="active", restarts="0")
        (folder / "systemctl").chmod(0o755)

    def _greet(self):
        while True:
            try:
                connection, _ = self.database.accept()
            except OSError:
                return
            # A proxy without a backend accepts and closes.
            with connection:
                connection.sendall(b"\x01\0\0\0\n" if self.database_up else b"")

    def set(self, **files):
        for name, text in files.items():
            (self.folder / name).write_text(text)

    def run(self, action, **variables):
        environment = {"PATH": f"{self.folder}:/usr/bin:/bin", "HA_RSCTMP": str(self.folder), **variables}
        argv = ["sh", self.folder / "agent", action]
        return subprocess.run(argv, env=environment, capture_output=True, text=True, check=False)

    def deep(self, times):
        return [self.run("monitor", OCF_CHECK_LEVEL="10").returncode for _ in range(times)]


@pytest.fixture
def daemon(tmp_path):
    found = Daemon(tmp_path)
    yield found
    found.api.shutdown()
    found.api.server_close()
    found.database.shutdown(socket.SHUT_RDWR)  # close alone does not wake accept
    found.database.close()


def test_start_and_stop_are_idempotent(daemon):
    actions = ("stop", "stop", "monitor", "start", "start", "monitor", "validate-all", "promote")
    assert [daemon.run(action).returncode for action in actions] == [0, 0, 7, 0, 0, 0, 0, 3]
    daemon.set(started="failed")
    assert daemon.run("start").returncode == 1


@pytest.mark.parametrize("state", ["activating", "deactivating", "reloading"])
def test_a_restart_is_no_failure(daemon, state):
    daemon.status = 500
    daemon.set(state=state)
    assert daemon.deep(2) == [0, 0]


def test_a_daemon_that_does_not_serve_fails_the_second_deep_monitor_in_a_row(daemon):
    seen = []
    for daemon.status in (500, 200, 503, 500):
        seen += daemon.deep(1)
    assert seen == [0, 0, 0, 1]
    assert daemon.run("monitor").returncode == 0


def test_it_is_not_blamed_while_its_database_is_away(daemon):
    daemon.status, daemon.database_up = 500, False
    daemon.set(restarts="20")
    assert daemon.deep(3) == [0, 0, 0]
    daemon.database_up = True
    assert daemon.deep(2) == [0, 1]


def test_a_failure_that_pacemaker_did_not_act_on_is_reported_anew(daemon):
    daemon.status = 500
    assert daemon.deep(4) == [0, 1, 0, 1]


def test_a_restart_loop_is_a_failure(daemon):
    daemon.set(state="activating", restarts="5")
    assert daemon.deep(2) == [0, 1]


@pytest.mark.parametrize(("key", "value"), [("patience", "x"), ("url", "ftp://a"), ("needs", "mysql://host")])
def test_invalid_parameters_are_refused(daemon, key, value):
    done = daemon.run("start", **{f"OCF_RESKEY_{key}": value})
    assert (done.returncode, done.stderr[:16]) == (6, "ocf-exit-reason:")


def test_the_verb_writes_an_agent_for_each_daemon(tmp_path):
    lab = Path(__file__).parents[4] / "clouds/lab.yaml"
    argv = [sys.executable, "-m", "fournines.cli", "agents", lab, "--out"]
    subprocess.run([*argv, tmp_path / "out"], check=True)
    written = {path.name: path for path in (tmp_path / "out").iterdir()}
    assert {"keystone", "horizon", "nova-conductor", "cinder-volume", "neutron-l3-agent"} <= written.keys()
    root = ElementTree.fromstring(subprocess.check_output([sys.executable, written["keystone"], "meta-data"]))
    assert root.find(".//parameter[@name='url']/content").get("default") == "http://HOSTNAME:5000/v3"
    refused = subprocess.run([*argv, written["keystone"]], capture_output=True, text=True, check=False)
    assert "AGENTS-WRITE-FAILED" in refused.stderr
