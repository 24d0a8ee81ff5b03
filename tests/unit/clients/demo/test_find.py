from __future__ import annotations

from collections.abc import Callable
from types import SimpleNamespace
from typing import Any

import pytest

from fournines.cli.clouds import load
from fournines.clients.demo.find import Guest, find
from fournines.model.names import DEMO


def test_the_guest_is_found_and_the_client_is_closed(monkeypatch: pytest.MonkeyPatch) -> None:
    """Each drill of a campaign calls `find`, so connections would leak."""
    closed: list[bool] = []
    server = SimpleNamespace(id="g1", status="ACTIVE", compute_host="h1")
    address = SimpleNamespace(port_id="p1", floating_ip_address="10.0.9.5", fixed_ip_address="10.9.0.5")
    port = SimpleNamespace(id="p1", device_id="g1")

    def servers(name: str) -> list[SimpleNamespace]:
        return [server] if name == f"^{DEMO}$" else []

    def ports(name: str) -> list[SimpleNamespace]:
        return [port]

    def ips(description: str) -> list[SimpleNamespace]:
        return [address]

    def clients(*known: object) -> Callable[[], SimpleNamespace]:
        sdk = SimpleNamespace(compute=SimpleNamespace(servers=servers), network=SimpleNamespace(ports=ports, ips=ips))
        return lambda: SimpleNamespace(sdk=sdk, close=lambda: closed.append(True))

    monkeypatch.setattr("fournines.clients.demo.find.clients", clients)
    vault: Any = None
    assert find(load("lab"), vault) == Guest("10.0.9.5", "10.9.0.5", "g1", "h1")
    server.status = "ERROR"
    assert find(load("lab"), vault) is None
    assert closed == [True, True]
