"""The lab's Redfish daemon over HTTP, with a fake machine that records power changes."""

from __future__ import annotations

import asyncio
import base64
from collections.abc import Awaitable, Callable
from dataclasses import dataclass, field
from typing import Any, cast

import aiohttp
import pytest
from aiohttp.test_utils import TestServer

from fournines.errors import HostError
from fournines.hosts.lab.bmc import Endpoint
from fournines.hosts.lab.machine import Machine
from fournines.hosts.lab.redfish import application
from fournines.hosts.onhost.redfish_protocol import reset_denied

SYSTEM = "/redfish/v1/Systems/c1"
RESET = f"{SYSTEM}/Actions/ComputerSystem.Reset"


@dataclass
class FakeMachine:
    state: str = "on"
    mains_cut: bool = False
    actions: list[str] = field(default_factory=list[str])

    def power(self) -> str:
        return self.state

    def power_off(self) -> None:
        self.actions.append("off")
        self.state = "off"

    def start(self) -> None:
        if self.mains_cut:
            raise HostError("c1", "the mains are cut", code="LAB-MAINS-CUT")
        self.actions.append("on")
        self.state = "on"


Answer = tuple[int, dict[str, Any]]
Call = Callable[..., Awaitable[Answer]]


def run_session(machine: FakeMachine, scenario: Callable[[Call], Awaitable[None]], password: str = "secret") -> None:
    async def main() -> None:
        endpoint = Endpoint("c1", "127.0.0.1", 0, SYSTEM, "nines")
        server = TestServer(application(endpoint, cast(Machine, machine), "secret"))
        await server.start_server()
        credentials = base64.b64encode(f"nines:{password}".encode()).decode()
        headers = {"Authorization": f"Basic {credentials}"}
        async with aiohttp.ClientSession(headers=headers) as session:

            async def call(method: str, path: str, json: object = None) -> Answer:
                async with session.request(method, server.make_url(path), json=json) as response:
                    body: Any = await response.json() if response.content_length else {}
                    return response.status, body

            await scenario(call)
        await server.close()

    asyncio.run(main())


def test_a_client_finds_the_system_and_its_reset() -> None:
    async def scenario(call: Call) -> None:
        _, root = await call("GET", "/redfish/v1/")
        _, systems = await call("GET", root["Systems"]["@odata.id"])
        status, system = await call("GET", systems["Members"][0]["@odata.id"])
        action = system["Actions"]["#ComputerSystem.Reset"]
        assert (status, system["PowerState"], action["target"]) == (200, "On", RESET)
        assert action["ResetType@Redfish.AllowableValues"] == ["On", "ForceOff", "ForceRestart"]

    run_session(FakeMachine(), scenario)


def test_a_reset_returns_once_the_power_has_changed() -> None:
    machine = FakeMachine()

    async def scenario(call: Call) -> None:
        assert await call("POST", RESET, {"ResetType": "ForceOff"}) == (204, {})
        assert (await call("GET", SYSTEM))[1]["PowerState"] == "Off"
        await call("POST", RESET, {"ResetType": "On"})
        assert (await call("GET", SYSTEM))[1]["PowerState"] == "On"
        await call("POST", RESET, {"ResetType": "ForceRestart"})
        assert machine.actions == ["off", "on", "off", "on"]

    run_session(machine, scenario)


@pytest.mark.parametrize("body", [{"ResetType": "Nmi"}, {}, [], "x", None])
def test_an_unsupported_reset_is_refused(body: object) -> None:
    machine = FakeMachine()

    async def scenario(call: Call) -> None:
        status, answer = await call("POST", RESET, body)
        assert status == 400
        assert answer["error"]["message"]

    run_session(machine, scenario)
    assert machine.actions == []


def test_the_host_stays_off_while_the_mains_are_cut() -> None:
    machine = FakeMachine(state="off", mains_cut=True)

    async def scenario(call: Call) -> None:
        status, answer = await call("POST", RESET, {"ResetType": "On"})
        assert status == 503
        assert "mains" in answer["error"]["message"]
        assert (await call("POST", RESET, {"ResetType": "ForceOff"}))[0] == 204

    run_session(machine, scenario)
    assert machine.state == "off"


def test_a_wrong_password_does_nothing(capsys: pytest.CaptureFixture[str]) -> None:
    machine = FakeMachine()

    async def scenario(call: Call) -> None:
        assert (await call("GET", "/redfish/v1/"))[0] == 200
        for method, path in (("GET", SYSTEM), ("POST", RESET), ("GET", "/redfish/v1/Systems"), ("GET", "/nothing")):
            assert (await call(method, path, {"ResetType": "ForceOff"}))[0] == 401

    run_session(machine, scenario, password="guess")
    assert machine.actions == []
    log = capsys.readouterr().out
    assert "-> 401" in log
    assert "guess" not in log
    assert base64.b64encode(b"nines:guess").decode() not in log


def test_an_unknown_path_is_404() -> None:
    async def scenario(call: Call) -> None:
        status, answer = await call("GET", "/redfish/v1/Systems/c2")
        assert status == 404
        assert answer["error"]["message"]

    run_session(FakeMachine(), scenario)


def test_the_account_has_a_role_that_may_reset() -> None:
    async def scenario(call: Call) -> None:
        loop = asyncio.get_running_loop()
        methods: list[str] = []

        def send(method: str, path: str, body: object) -> Answer:
            methods.append(method)
            return asyncio.run_coroutine_threadsafe(call(method, path, body), loop).result()

        _, system = await call("GET", SYSTEM)
        assert await asyncio.to_thread(reset_denied, send, "nines", system) == ""
        assert methods == ["GET"] * 5

    run_session(FakeMachine(), scenario)
