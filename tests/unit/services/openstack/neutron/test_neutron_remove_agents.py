"""Deleting the agents of a removed network host. The step's real program runs against a fake Neutron, over HTTP."""

from __future__ import annotations

import http.server
import json
import subprocess
import threading
from collections.abc import Iterator
from typing import Any

import pytest

from fournines.model import Cloud
from fournines.model.steps import Command, Step
from fournines.services import catalogue
from fournines.state import Vault

PLAIN = "plain"
"""A non-HA router."""


class Neutron(http.server.ThreadingHTTPServer):
    daemon_threads = True

    def __init__(self) -> None:
        super().__init__(("127.0.0.1", 0), Handler)
        self.agents: dict[str, dict[str, Any]] = {}
        self.has: dict[str, list[str]] = {}
        """Agent -> routers, or networks."""

    def add(self, host: str, kind: str, has: list[str], alive: bool = True, enabled: bool = True) -> None:
        name = f"{kind}-{host}"
        binary = f"neutron-{kind}-agent"
        self.agents[name] = {"id": name, "host": host, "binary": binary, "alive": alive, "admin_state_up": enabled}
        self.has[name] = has


class Handler(http.server.BaseHTTPRequestHandler):
    server: Neutron  # pyright: ignore[reportIncompatibleVariableOverride]

    def do_GET(self) -> None:
        match self.path.removeprefix("/v2.0/agents").split("/"):
            case [_]:
                self.reply(200, {"agents": [*self.server.agents.values()]})
            case [_, name, kind]:
                self.reply(
                    200, {kind.split("-")[1]: [{"id": each, "ha": each != PLAIN} for each in self.server.has[name]]}
                )
            case _:
                raise AssertionError(self.path)

    def do_POST(self) -> None:
        body = json.loads(self.rfile.read(int(self.headers["Content-Length"])))
        if self.path != "/auth/tokens":
            name = self.path.split("/")[3]
            assert self.server.agents[name]["alive"]
            assert body["router_id"] != PLAIN or not any(PLAIN in each for each in self.server.has.values())
            self.server.has[name].append(body["router_id"])
        self.reply(201, {})

    def do_DELETE(self) -> None:
        match self.path.removeprefix("/v2.0/agents/").split("/"):
            case [name]:
                assert not self.server.has[name], "deleting the agent would leave ports behind"
                del self.server.agents[name], self.server.has[name]
            case [name, _, what]:
                self.server.has[name].remove(what)
            case _:
                raise AssertionError(self.path)
        self.send_response(204)
        self.end_headers()

    def reply(self, status: int, body: object) -> None:
        data = json.dumps(body).encode()
        self.send_response(status)
        self.send_header("X-Subject-Token", "token")
        self.send_header("Content-Length", str(len(data)))
        self.end_headers()
        self.wfile.write(data)

    def log_message(self, format: str, *args: object) -> None:
        pass


@pytest.fixture
def neutron() -> Iterator[Neutron]:
    with Neutron() as server:
        threading.Thread(target=server.serve_forever, daemon=True).start()
        yield server
        server.shutdown()


def run_step(cloud: Cloud, vault: Vault, neutron: Neutron) -> None:
    step: Step = [*catalogue()["neutron"].steps(cloud, vault)][-1]
    assert isinstance(step.run, Command)
    url = f"http://127.0.0.1:{neutron.server_port}"
    request = json.dumps({**json.loads(step.run.stdin), "keystone": url, "neutron": url})
    subprocess.run(step.run.argv, input=request, text=True, timeout=30, check=True)


def test_routers_of_a_removed_host_are_rescheduled(cloud: Cloud, vault: Vault, neutron: Neutron) -> None:
    neutron.add("n1", "l3", ["r1", "r2"])
    neutron.add("old", "l3", ["r1", "r2", PLAIN], alive=False)
    neutron.add("n2", "l3", [])
    neutron.add("old", "openvswitch", [], alive=False)
    neutron.add("old", "dhcp", ["net"], alive=False)
    run_step(cloud, vault, neutron)
    assert {*neutron.agents} == {"l3-n1", "l3-n2"}
    assert neutron.has == {"l3-n1": ["r1", "r2", PLAIN], "l3-n2": ["r1", "r2"]}


def test_only_agents_of_a_lost_role_are_deleted(cloud: Cloud, vault: Vault, neutron: Neutron) -> None:
    neutron.add("n1", "l3", [])
    neutron.add("g1", "l3", ["r1"], alive=False)
    neutron.add("g1", "openvswitch", [], alive=False)
    neutron.add("g1", "sriov-nic", [], alive=False)
    run_step(cloud, vault, neutron)
    assert {*neutron.agents} == {"l3-n1", "openvswitch-g1", "sriov-nic-g1"}
    assert neutron.has["l3-n1"] == ["r1"]


def test_no_rescheduling_to_a_disabled_agent_or_one_that_has_the_router(
    cloud: Cloud, vault: Vault, neutron: Neutron
) -> None:
    neutron.add("old", "l3", ["r1"], alive=False)
    neutron.add("n1", "l3", ["r1"])
    neutron.add("n2", "l3", [], enabled=False)
    run_step(cloud, vault, neutron)
    assert neutron.has == {"l3-n1": ["r1"], "l3-n2": []}


def test_live_agents_and_agents_of_current_hosts_stay(cloud: Cloud, vault: Vault, neutron: Neutron) -> None:
    neutron.add("n1", "l3", ["r1"], alive=False)
    neutron.add("old", "l3", ["r1"])
    run_step(cloud, vault, neutron)
    assert {*neutron.agents} == {"l3-n1", "l3-old"}
    assert neutron.has == {"l3-n1": ["r1"], "l3-old": ["r1"]}
