"""A broker that waits for lost ones, through real programs that do as they are told to, and a real socket."""

from __future__ import annotations

import json
import socket
import threading
from collections.abc import Iterator
from pathlib import Path

import pytest

from fournines.services.rabbitmq.onhost import rabbitmq_lost

HERE, OTHER = "127.0.0.1", "127.0.0.2"


class Broker:
    """It listens from when its tool has been run, if it `starts`."""

    def __init__(self, folder: Path, port: socket.socket) -> None:
        self.folder, self.port = folder, port
        self.config = folder / "check.json"
        self.config.write_text(json.dumps({"name": HERE, "members": [HERE, OTHER], "port": port.getsockname()[1]}))
        self.over = threading.Event()
        self.program("systemctl", "")

    def program(self, name: str, then: str) -> None:
        (self.folder / name).write_text(f'#!/bin/sh\necho {name} "$@" >> {self.folder}/ran\n{then}\n')
        (self.folder / name).chmod(0o755)

    def ran(self) -> list[str]:
        return path.read_text().splitlines() if (path := self.folder / "ran").exists() else []

    def starts(self) -> None:
        def wait() -> None:
            while not self.over.wait(0.02):
                if self.ran():
                    self.port.listen()
                    return

        threading.Thread(target=wait, daemon=True).start()


@pytest.fixture
def broker(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Iterator[Broker]:
    monkeypatch.setenv("PATH", str(tmp_path))
    with socket.socket() as port:
        port.bind((HERE, 0))
        yield (made := Broker(tmp_path, port))
        made.over.set()


def test_nothing_is_forced_where_one_serves(broker: Broker) -> None:
    broker.program("rabbitmqctl", "")
    with socket.create_server((OTHER, broker.port.getsockname()[1])):
        assert rabbitmq_lost.main(str(broker.config)) == 0
    assert broker.ran() == []


def test_one_that_waits_is_told_to_go_on_and_started_anew(broker: Broker) -> None:
    broker.program("rabbitmqctl", "")
    broker.starts()
    assert rabbitmq_lost.main(str(broker.config)) == 0
    assert broker.ran() == ["rabbitmqctl --quiet force_boot", "systemctl kill --signal=KILL rabbitmq-server.service"]


def test_one_that_has_started_by_itself_is_not_ended(broker: Broker) -> None:
    broker.program("rabbitmqctl", "exit 64")
    broker.starts()
    assert rabbitmq_lost.main(str(broker.config)) == 0
    assert broker.ran() == ["rabbitmqctl --quiet force_boot"]


def test_a_refusal_is_told_where_it_does_not_start(broker: Broker, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(rabbitmq_lost, "PATIENCE", 3.0)
    broker.program("rabbitmqctl", "echo Error: >&2; echo no space left >&2; exit 70")
    with pytest.raises(SystemExit, match=r"did not start .* without the others: Error: no space left$"):
        rabbitmq_lost.main(str(broker.config))
