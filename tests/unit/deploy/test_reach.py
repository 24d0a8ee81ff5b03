"""The one-time connectivity test between real hosts."""

from __future__ import annotations

import io
import json
from pathlib import Path

import pytest

from fournines.deploy.onhost import reach

PEERS = {"b": ["10.0.0.2", 2379], "c": ["10.0.0.3", None], "d": ["10.0.0.4", 2379]}


class Network:
    """For each address, the largest packet that arrives and the ports that are filtered."""

    def __init__(self) -> None:
        self.largest: dict[str, int] = {f"10.0.0.{number}": 9000 for number in (2, 3, 4)}
        self.filtered: set[tuple[str, int]] = set()

    def pings(self, address: str, size: int) -> bool:
        return size <= self.largest[address]

    def port_reachable(self, address: str, port: int) -> bool:
        return (address, port) not in self.filtered


@pytest.fixture
def network(monkeypatch: pytest.MonkeyPatch, tmp_path: Path) -> Network:
    made = Network()
    monkeypatch.setattr(reach, "REACHED", str(tmp_path / "reached"))
    monkeypatch.setattr(reach, "pings", made.pings)
    monkeypatch.setattr(reach, "port_reachable", made.port_reachable)
    return made


def problems(monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str]) -> list[str]:
    monkeypatch.setattr("sys.stdin", io.StringIO(json.dumps({"storage": {"mtu": 9000, "peers": PEERS}})))
    status = reach.main()
    lines = capsys.readouterr().err.splitlines()
    assert (status == 0) == (not lines) == Path(reach.REACHED).exists()
    return lines


def test_a_host_whose_switch_drops_large_packets(
    network: Network, monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str]
) -> None:
    network.largest = dict.fromkeys(network.largest, 1500)
    assert [line.partition(" are lost")[0] for line in problems(monkeypatch, capsys)] == [
        f"storage: {host}: packets of 9000 bytes" for host in PEERS
    ]


def test_a_host_that_is_not_connected(
    network: Network, monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str]
) -> None:
    network.largest = dict.fromkeys(network.largest, 0)
    # A host that only ignores pings is reachable.
    assert problems(monkeypatch, capsys) == []
    Path(reach.REACHED).unlink()
    network.filtered = {(address, 22) for address in network.largest}
    assert problems(monkeypatch, capsys) == [f"storage: {host}: unreachable" for host in PEERS]


def test_one_dead_peer_does_not_fail_the_test(
    network: Network, monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str]
) -> None:
    network.largest["10.0.0.2"] = 0
    network.filtered = {("10.0.0.2", 22), ("10.0.0.2", 2379)}
    assert problems(monkeypatch, capsys) == []


def test_a_foreign_firewall(
    network: Network, monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str]
) -> None:
    network.filtered = {("10.0.0.4", 2379)}
    (line,) = problems(monkeypatch, capsys)
    assert line.startswith("storage: d: another firewall")
    assert "2379" in line


def test_an_unreachable_subnet_names_the_router_and_the_route_back(network: Network) -> None:
    network.largest["10.0.0.2"] = 0
    network.filtered = {("10.0.0.2", 22)}
    problem = reach.path_problem("10.0.0.2", 9000, {"router": "10.1.0.1", "back": "10.1.0.0/24 via 10.0.0.1"})
    assert all(value in problem for value in ("10.1.0.1", "10.1.0.0/24 via 10.0.0.1"))
