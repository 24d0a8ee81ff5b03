"""A guest that responds is left unchanged; otherwise the demo is built."""

from __future__ import annotations

from dataclasses import replace
from ipaddress import IPv4Address
from pathlib import Path
from types import SimpleNamespace
from typing import Any

import pytest

from fournines.cli.clouds import load
from fournines.clients.demo import ask, ensure, possible
from fournines.clients.demo.find import Guest
from fournines.errors import NinesError
from fournines.events import Event
from fournines.state import State

EXISTING = Guest("10.71.3.99", "192.168.172.5", "8f0e", "g1")
BUILT = Guest("10.71.3.98", "192.168.172.6", "1c2d", "g2")


@pytest.fixture
def state(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> State:
    monkeypatch.setenv("NINES_STATE", str(tmp_path))
    return State("lab")


def fake_guest(monkeypatch: pytest.MonkeyPatch, response: str | Exception) -> None:
    """Fake the guest's address: it responds with this guest id, or raises this error."""

    def respond(address: IPv4Address) -> Any:
        assert str(address) == EXISTING.address
        if isinstance(response, Exception):
            raise response
        return SimpleNamespace(uuid=response)

    monkeypatch.setattr(ask, "ask", respond)


@pytest.mark.parametrize(
    ("found", "response", "wanted"),
    [
        (EXISTING, EXISTING.server, EXISTING),
        (EXISTING, "another one's", BUILT),
        (EXISTING, TimeoutError(), BUILT),
        (EXISTING, NinesError("no status of a guest"), BUILT),
        (None, OSError(), BUILT),
    ],
)
def test_the_demo_is_built_unless_its_guest_responds(
    state: State, monkeypatch: pytest.MonkeyPatch, found: Guest | None, response: str | Exception, wanted: Guest
) -> None:
    events: list[Event] = []
    fake_guest(monkeypatch, response)
    monkeypatch.setattr(ensure, "find", lambda *_: found)  # pyright: ignore[reportUnknownLambdaType, reportUnknownArgumentType]
    monkeypatch.setattr(ensure, "build", lambda *_: BUILT)  # pyright: ignore[reportUnknownLambdaType, reportUnknownArgumentType]
    assert ensure.ensure(load("lab"), state, events.append) == wanted
    assert [event.text.split()[0] for event in events] == ([EXISTING.url] if wanted == EXISTING else [])


def test_the_demo_needs_compute_network_and_storage_hosts() -> None:
    lab = load("lab")
    assert possible(lab)
    for role in ("compute", "network", "storage"):
        assert not possible(replace(lab, hosts=tuple(host for host in lab.hosts if role not in host.roles)))


def test_an_external_ceph_replaces_the_storage_hosts():
    cloud = load("research")
    assert not cloud.having("storage")
    assert possible(cloud)
