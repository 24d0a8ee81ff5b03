"""Networks of real hosts are tried once, before anything stands on them."""

from __future__ import annotations

import io
import json
from pathlib import Path

import pytest

from fournines.deploy.onhost import reach

PEERS = {"b": ["10.0.0.2", 2379], "c": ["10.0.0.3", None], "d": ["10.0.0.4", 2379]}


class Network:
    """By address: the largest packet that arrives, and ports that answer nothing."""

    def __init__(self) -> None:
        self.largest: dict[str, int] = {f"10.0.0.{number}": 9000 for number in (2, 3, 4)}
        self.shut: set[tuple[str, int]] = set()

    def answers(self, address: str, size: int) -> bool:
        return size <= self.largest[address]

    def let_in(self, address: str, port: int) -> bool:
        return (address, port) not in self.shut


@pytest.fixture
def network(monkeypatch: pytest.MonkeyPatch, tmp_path: Path) -> Network:
    made = Network()
    monkeypatch.setattr(reach, "REACHED", str(tmp_path / "reached"))
    monkeypatch.setattr(reach, "answers", made.answers)
    monkeypatch.setattr(reach, "let_in", made.let_in)
    return made


def told(monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str]) -> list[str]:
    monkeypatch.setattr("sys.stdin", io.StringIO(json.dumps({"storage": {"mtu": 9000, "peers": PEERS}})))
    ended = reach.main()
    said = capsys.readouterr().err.splitlines()
    assert (ended == 0) == (not said) == Path(reach.REACHED).exists()
    return said


def test_a_host_whose_switch_drops_large_packets(
    network: Network, monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str]
) -> None:
    network.largest = dict.fromkeys(network.largest, 1500)
    assert [line.partition(" are lost")[0] for line in told(monkeypatch, capsys)] == [
        f"storage: {host}: packets of 9000 bytes" for host in PEERS
    ]


def test_a_host_that_is_not_connected(
    network: Network, monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str]
) -> None:
    network.largest = dict.fromkeys(network.largest, 0)
    # Who only answers no ping is there.
    assert told(monkeypatch, capsys) == []
    Path(reach.REACHED).unlink()
    network.shut = {(address, 22) for address in network.largest}
    assert told(monkeypatch, capsys) == [f"storage: {host}: no answer" for host in PEERS]


def test_one_dead_host_keeps_no_other_out(
    network: Network, monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str]
) -> None:
    network.largest["10.0.0.2"] = 0
    network.shut = {("10.0.0.2", 22), ("10.0.0.2", 2379)}
    assert told(monkeypatch, capsys) == []


def test_a_firewall_that_was_there_before(
    network: Network, monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str]
) -> None:
    network.shut = {("10.0.0.4", 2379)}
    (line,) = told(monkeypatch, capsys)
    assert line.startswith("storage: d: another firewall there drops")
