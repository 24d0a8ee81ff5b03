"""Rejoining a broker that lost its data, removing stale replicas, and reporting alarms."""

from __future__ import annotations

import json
import os
import re
import subprocess
from pathlib import Path
from unittest.mock import Mock

import pytest

from fournines.deploy import inspect
from fournines.model import Cloud
from fournines.services.rabbitmq.onhost import rabbitmq_broker
from fournines.services.rabbitmq.service import PORT, RabbitMQCluster

ERL = """#!/bin/sh
# Prints the next line of the file `responses`, one word per line. The last line repeats.
cd {folder}
[ -s responses ] || exit 1
echo "$*" | grep -q force_load && echo force_load >> log && echo ok && exit
echo queried >> log
head -n 1 responses | tr ' ' '\\n'
[ "$(wc -l < responses)" = 1 ] || sed -i 1d responses
"""
CTL = """#!/bin/sh
printf '%s\\n' "$*" >> {folder}/log
"""


class FakePeers:
    """The other brokers, simulated by a fake `erl` and `rabbitmqctl`."""

    def __init__(self, folder: Path) -> None:
        self.folder = folder
        for name, text in (("erl", ERL), ("rabbitmqctl", CTL)):
            (folder / name).write_text(text.format(folder=folder))
            (folder / name).chmod(0o755)

    def respond(self, *views: str) -> None:
        (self.folder / "responses").write_text("".join(f"{view}\n" for view in views))

    def log(self) -> list[str]:
        log = self.folder / "log"
        return log.read_text().splitlines() if log.exists() else []


@pytest.fixture
def peers(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> FakePeers:
    monkeypatch.setenv("PATH", f"{tmp_path}:{os.environ['PATH']}")
    monkeypatch.setattr(rabbitmq_broker, "DATA_DIR", str(tmp_path))
    return FakePeers(tmp_path)


def prepare_start() -> int:
    return rabbitmq_broker.prepare_start("rabbit@c3", "rabbit@c1", "rabbit@c2")


FORGET = "-n rabbit@c1 forget_cluster_node rabbit@c3"


def test_broker_that_lost_its_data_is_forgotten(peers: FakePeers) -> None:
    peers.respond("[rabbit@c1,rabbit@c2,rabbit@c3] [rabbit@c1,rabbit@c2]")
    assert prepare_start() == 0
    assert peers.log()[-1] == FORGET


def test_forgetting_waits_for_a_majority(peers: FakePeers, capfd: pytest.CaptureFixture[str]) -> None:
    alone = "[rabbit@c1,rabbit@c2,rabbit@c3] [rabbit@c1]"
    peers.respond(alone, alone, "[rabbit@c1,rabbit@c2,rabbit@c3] [rabbit@c1,rabbit@c2]")
    assert prepare_start() == 0
    assert peers.log().count(FORGET) == 1
    assert re.search(r"majority .*rabbit@c1, rabbit@c2, rabbit@c3: rabbit@c1 \D*1\b", capfd.readouterr().out)


def test_blackout_deadlock_is_broken_by_a_forced_boot(peers: FakePeers, monkeypatch: pytest.MonkeyPatch) -> None:
    """The others wait for this broker, which may have stopped last, while it waits for them."""
    monkeypatch.setattr(rabbitmq_broker, "FORCE_BOOT_AFTER_S", 0)
    waits, runs = "[rabbit@c1,rabbit@c2,rabbit@c3] []", "[rabbit@c1,rabbit@c2,rabbit@c3] [rabbit@c1,rabbit@c2]"
    peers.respond(waits, waits, runs)
    assert prepare_start() == 0
    log = peers.log()
    assert log.count("force_load") == 1
    assert log.index("force_load") < log.index(FORGET)


@pytest.mark.parametrize(
    "view", ["[rabbit@c1,rabbit@c2,rabbit@c3,rabbit@c4] []", "[rabbit@c1,rabbit@c2,rabbit@c3] [rabbit@c1]"]
)
def test_no_forced_boot_while_a_broker_is_unreachable_or_running(
    peers: FakePeers, monkeypatch: pytest.MonkeyPatch, view: str
) -> None:
    monkeypatch.setattr(rabbitmq_broker, "FORCE_BOOT_AFTER_S", 0)
    peers.respond(view, view, "[rabbit@c1,rabbit@c2,rabbit@c3] [rabbit@c1,rabbit@c2]")
    assert prepare_start() == 0
    assert "force_load" not in peers.log()


def test_one_peer_suffices_in_a_two_node_cluster(peers: FakePeers) -> None:
    peers.respond("[rabbit@c1,rabbit@c3] [rabbit@c1]")
    assert rabbitmq_broker.prepare_start("rabbit@c3", "rabbit@c1") == 0
    assert peers.log()[-1] == FORGET


def test_broker_with_data_queries_no_peer(peers: FakePeers) -> None:
    peers.respond("[rabbit@c1,rabbit@c2,rabbit@c3] [rabbit@c1,rabbit@c2]")
    (peers.folder / "rabbit@c3").mkdir()
    assert prepare_start() == 0
    assert peers.log() == []


def serving(monkeypatch: pytest.MonkeyPatch, *brokers: str) -> None:
    assert rabbitmq_broker.PORT == PORT
    monkeypatch.setattr(rabbitmq_broker, "is_listening", brokers.__contains__)


def test_old_replicas_of_deleted_queues_are_removed(peers: FakePeers, monkeypatch: pytest.MonkeyPatch) -> None:
    """Each replica's folder is named after its queue here."""
    store = peers.folder / "rabbit@c3/quorum/rabbit@c3"
    own = ["alone", "deleted", "kept", "redeclared"]
    for name in own:
        (store / name).mkdir(parents=True)
    log, before, stopped, after = store / "00000001.wal", 100_000, 200, 300_000
    log.touch()
    os.utime(log, (stopped, stopped))
    # c2's replica of `kept` was replaced while this broker was down.
    made = {"redeclared": after, "kept": before}, {"redeclared": after, "kept": after}
    views = [{"queues": ["redeclared", "alone", "kept"], "made": each} for each in made]
    peers.respond(json.dumps({"own": {name: name for name in own}, "others": views}, separators=(",", ":")))

    def remaining() -> list[str]:
        return sorted(each.name for each in store.iterdir() if each.is_dir())

    for too_few in (), ("rabbit@c2",):
        serving(monkeypatch, *too_few)
        assert prepare_start() == 0
        assert (remaining(), peers.log()) == (own, [])
    serving(monkeypatch, "rabbit@c1", "rabbit@c2")
    assert prepare_start() == 0
    assert remaining() == ["alone", "kept"]


@pytest.mark.parametrize("response", ["", "no JSON"])
def test_broker_starts_despite_an_unusable_response(
    peers: FakePeers, monkeypatch: pytest.MonkeyPatch, response: str
) -> None:
    replica = peers.folder / "rabbit@c3/quorum/rabbit@c3/replica"
    replica.mkdir(parents=True)
    (replica.parent / "00000001.wal").touch()
    serving(monkeypatch, "rabbit@c1", "rabbit@c2")
    peers.respond(response)
    assert prepare_start() == 0
    assert replica.exists()


def test_nothing_is_forgotten_in_a_new_cloud(peers: FakePeers) -> None:
    assert prepare_start() == 0, "no broker runs yet"
    peers.respond("[rabbit@c1,rabbit@c2] [rabbit@c1,rabbit@c2]")
    assert prepare_start() == 0, "it was never a member"
    assert not any("forget" in line for line in peers.log())


@pytest.mark.parametrize(
    ("error", "seconds", "listening", "unknown"),
    [
        (subprocess.TimeoutExpired(["erl", "x" * 500], 45), 45, False, True),
        (OSError("{badrpc,timeout}"), 5, True, True),
        (OSError("{badrpc,nodedown}"), 8, True, True),
        (OSError("{badrpc,nodedown}"), 8, False, False),
        (OSError("{badrpc,nodedown}"), 1, True, False),
    ],
)
def test_a_slow_query_does_not_count_as_a_dead_broker(error, seconds, listening, unknown, monkeypatch, capsys):
    monkeypatch.setattr(rabbitmq_broker, "evaluate", Mock(side_effect=error))
    monkeypatch.setattr(rabbitmq_broker, "time", Mock(monotonic=Mock(side_effect=[0, seconds])))
    monkeypatch.setattr(rabbitmq_broker, "is_listening", lambda _: listening)
    rabbitmq_broker.facts("rabbit@c1")
    view = inspect._service_view(None, Mock(ok=True, seen=capsys.readouterr().out))
    assert view.facts_timed_out == unknown


def test_alarms_are_reported_once_with_their_host(
    peers: FakePeers, cloud: Cloud, capsys: pytest.CaptureFixture[str]
) -> None:
    peers.respond(
        "[rabbit@c1,rabbit@c2] [] [{{resource_limit,memory,'rabbit@c-2'},[]},{{resource_limit,disk,rabbit@c1},[]}]"
    )
    rabbitmq_broker.facts("rabbit@c1")
    response = json.loads(capsys.readouterr().out)
    assert response == {"running": ["c1", "c2"], "partitions": [], "alarms": [["c-2", "memory"], ["c1", "disk"]]}
    memory, disk = RabbitMQCluster().status_lines(cloud, {"rabbitmq": {"c1": response, "c2": response}})
    assert (memory.code, disk.code) == ("RABBITMQ-MEMORY-ALARM", "RABBITMQ-DISK-ALARM")
    assert "c-2" in memory.text
    assert "services.rabbitmq.memory_megabytes" in memory.text
    assert "c1" in disk.text
    assert "memory" not in disk.text


def test_queue_that_lacks_a_replica(monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str]) -> None:
    """As after a controller was replaced: the new broker is healthy, but queues still have only two replicas."""
    brokers = ["rabbit@c1", "rabbit@c2", "rabbit@c3"]
    queues = [{"name": "reply", "online": brokers}, {"name": "conductor", "online": brokers[:2]}, {"name": "dead"}]

    def evaluate(*_: object) -> str:
        return json.dumps({"queues": queues})

    monkeypatch.setattr(rabbitmq_broker, "evaluate", evaluate)
    assert rabbitmq_broker.check_replicas("rabbit@c1", *brokers) == 1
    assert re.search(r"2 of 3 .* conductor", capsys.readouterr().out)
    del queues[1:]
    assert rabbitmq_broker.check_replicas("rabbit@c1", *brokers) == 0
