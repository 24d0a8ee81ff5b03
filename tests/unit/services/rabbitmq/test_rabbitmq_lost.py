"""Forcing a broker to boot without lost peers, tested with fake commands and a real socket."""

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
    """A fake broker. After `starts`, it begins to listen as soon as any command has been run."""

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


def test_no_forced_boot_while_another_broker_runs(broker: Broker) -> None:
    broker.program("rabbitmqctl", "")
    with socket.create_server((OTHER, broker.port.getsockname()[1])):
        assert rabbitmq_lost.main(str(broker.config)) == 0
    assert broker.ran() == []


def test_waiting_broker_is_forced_and_restarted(broker: Broker) -> None:
    broker.program("rabbitmqctl", "")
    broker.starts()
    assert rabbitmq_lost.main(str(broker.config)) == 0
    assert broker.ran() == ["rabbitmqctl --quiet force_boot", "systemctl kill --signal=KILL rabbitmq-server.service"]


def test_broker_that_started_by_itself_is_not_killed(broker: Broker) -> None:
    broker.program("rabbitmqctl", "exit 64")
    broker.starts()
    assert rabbitmq_lost.main(str(broker.config)) == 0
    assert broker.ran() == ["rabbitmqctl --quiet force_boot"]


def test_timeout_includes_the_error_of_force_boot(broker: Broker, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(rabbitmq_lost, "TIMEOUT_S", 3.0)
    broker.program("rabbitmqctl", "echo Error: >&2; echo no space left >&2; exit 70")
    with pytest.raises(SystemExit, match=r"within 3 s.*force_boot.*: Error: no space left$"):
        rabbitmq_lost.main(str(broker.config))
