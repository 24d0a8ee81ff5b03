"""A broker that has lost its store begins when the others have forgotten it."""

from __future__ import annotations

import json
import os
from pathlib import Path

import pytest

from fournines.model import Cloud
from fournines.services.rabbitmq.onhost import rabbitmq_broker
from fournines.services.rabbitmq.service import PORT, Rabbitmq

ERL = """#!/bin/sh
# Whom the broker that is asked knows, and who runs: the next line of what it says, its last for ever.
cd {folder}
[ -s says ] || exit 1
echo "$*" | grep -q force_load && echo force_load >> log && echo ok && exit
echo asked >> log
head -n 1 says | tr ' ' '\\n'
[ "$(wc -l < says)" = 1 ] || sed -i 1d says
"""
CTL = """#!/bin/sh
printf '%s\\n' "$*" >> {folder}/log
"""


class Others:
    """Brokers that answer for a cluster, by doubles of `erl` and `rabbitmqctl`."""

    def __init__(self, folder: Path) -> None:
        self.folder = folder
        for name, text in (("erl", ERL), ("rabbitmqctl", CTL)):
            (folder / name).write_text(text.format(folder=folder))
            (folder / name).chmod(0o755)

    def say(self, *views: str) -> None:
        (self.folder / "says").write_text("".join(f"{view}\n" for view in views))

    def log(self) -> list[str]:
        log = self.folder / "log"
        return log.read_text().splitlines() if log.exists() else []


@pytest.fixture
def others(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Others:
    monkeypatch.setenv("PATH", f"{tmp_path}:{os.environ['PATH']}")
    monkeypatch.setattr(rabbitmq_broker, "STORES", str(tmp_path))
    return Others(tmp_path)


def enter() -> int:
    return rabbitmq_broker.enter("rabbit@c3", "rabbit@c1", "rabbit@c2")


FORGET = "-n rabbit@c1 forget_cluster_node rabbit@c3"


def test_the_others_forget_a_broker_that_lost_its_store(others: Others) -> None:
    others.say("[rabbit@c1,rabbit@c2,rabbit@c3] [rabbit@c1,rabbit@c2]")
    assert enter() == 0
    assert others.log()[-1] == FORGET


def test_they_do_so_once_a_majority_of_them_runs(others: Others, capfd: pytest.CaptureFixture[str]) -> None:
    alone = "[rabbit@c1,rabbit@c2,rabbit@c3] [rabbit@c1]"
    others.say(alone, alone, "[rabbit@c1,rabbit@c2,rabbit@c3] [rabbit@c1,rabbit@c2]")
    assert enter() == 0
    assert others.log().count(FORGET) == 1
    assert "waiting for a majority of rabbit@c1, rabbit@c2, rabbit@c3: rabbit@c1 sees 1" in capfd.readouterr().out


def test_those_that_wait_for_it_after_a_blackout_go_on(others: Others, monkeypatch: pytest.MonkeyPatch) -> None:
    """Each may have been the last to run, for all that the others know: they wait for it, and it waited for them."""
    monkeypatch.setattr(rabbitmq_broker, "PATIENCE", 0)
    waits, runs = "[rabbit@c1,rabbit@c2,rabbit@c3] []", "[rabbit@c1,rabbit@c2,rabbit@c3] [rabbit@c1,rabbit@c2]"
    others.say(waits, waits, runs)
    assert enter() == 0
    log = others.log()
    assert log.count("force_load") == 1
    assert log.index("force_load") < log.index(FORGET)


@pytest.mark.parametrize(
    "view", ["[rabbit@c1,rabbit@c2,rabbit@c3,rabbit@c4] []", "[rabbit@c1,rabbit@c2,rabbit@c3] [rabbit@c1]"]
)
def test_nobody_goes_on_while_one_is_away_or_another_runs(
    others: Others, monkeypatch: pytest.MonkeyPatch, view: str
) -> None:
    monkeypatch.setattr(rabbitmq_broker, "PATIENCE", 0)
    others.say(view, view, "[rabbit@c1,rabbit@c2,rabbit@c3] [rabbit@c1,rabbit@c2]")
    assert enter() == 0
    assert "force_load" not in others.log()


def test_of_two_the_other_one_is_enough(others: Others) -> None:
    others.say("[rabbit@c1,rabbit@c3] [rabbit@c1]")
    assert rabbitmq_broker.enter("rabbit@c3", "rabbit@c1") == 0
    assert others.log()[-1] == FORGET


def test_one_with_a_store_asks_nobody(others: Others) -> None:
    others.say("[rabbit@c1,rabbit@c2,rabbit@c3] [rabbit@c1,rabbit@c2]")
    (others.folder / "rabbit@c3").mkdir()
    assert enter() == 0
    assert others.log() == []


def serving(monkeypatch: pytest.MonkeyPatch, *brokers: str) -> None:
    assert rabbitmq_broker.PORT == PORT
    monkeypatch.setattr(rabbitmq_broker, "serves", brokers.__contains__)


def test_old_replicas_of_deleted_queues_are_removed(others: Others, monkeypatch: pytest.MonkeyPatch) -> None:
    """Folders have the names of their queues here."""
    store = others.folder / "rabbit@c3/quorum/rabbit@c3"
    own = ["alone", "anew", "gone", "kept"]
    for name in own:
        (store / name).mkdir(parents=True)
    log, before, stopped, after = store / "00000001.wal", 100_000, 200, 300_000
    log.touch()
    os.utime(log, (stopped, stopped))
    # The member of c2 was replaced while this broker was off.
    made = {"anew": after, "kept": before}, {"anew": after, "kept": after}
    views = [{"queues": ["anew", "alone", "kept"], "made": each} for each in made]
    others.say(json.dumps({"own": {name: name for name in own}, "others": views}, separators=(",", ":")))

    def left() -> list[str]:
        return sorted(each.name for each in store.iterdir() if each.is_dir())

    for too_few in (), ("rabbit@c2",):
        serving(monkeypatch, *too_few)
        assert enter() == 0
        assert (left(), others.log()) == (own, [])
    serving(monkeypatch, "rabbit@c1", "rabbit@c2")
    assert enter() == 0
    assert left() == ["alone", "kept"]


@pytest.mark.parametrize("said", ["", "no JSON"])
def test_a_broker_starts_though_the_others_say_nothing(
    others: Others, monkeypatch: pytest.MonkeyPatch, said: str
) -> None:
    replica = others.folder / "rabbit@c3/quorum/rabbit@c3/replica"
    replica.mkdir(parents=True)
    (replica.parent / "00000001.wal").touch()
    serving(monkeypatch, "rabbit@c1", "rabbit@c2")
    others.say(said)
    assert enter() == 0
    assert replica.exists()


def test_in_a_new_cloud_nobody_is_forgotten(others: Others) -> None:
    assert enter() == 0, "nobody runs yet"
    others.say("[rabbit@c1,rabbit@c2] [rabbit@c1,rabbit@c2]")
    assert enter() == 0, "it was never a member"
    assert not any("forget" in line for line in others.log())


def test_a_broker_that_stops_all_is_told_by_each(
    others: Others, cloud: Cloud, capsys: pytest.CaptureFixture[str]
) -> None:
    others.say(
        "[rabbit@c1,rabbit@c2] [] [{{resource_limit,memory,'rabbit@c-2'},[]},{{resource_limit,disk,rabbit@c1},[]}]"
    )
    rabbitmq_broker.facts("rabbit@c1")
    said = json.loads(capsys.readouterr().out)
    assert said == {"running": ["c1", "c2"], "partitions": [], "alarms": [["c-2", "memory"], ["c1", "disk"]]}
    memory, disk = (each.text for each in Rabbitmq().remarks(cloud, {"rabbitmq": {"c1": said, "c2": said}}))
    assert memory.startswith("rabbitmq: c-2 is short of memory, and no broker takes messages until")
    assert disk.endswith("make room there")


def test_a_queue_that_lacks_a_member(monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str]) -> None:
    """As after a controller was replaced, when the new broker serves, and queues have two members."""
    brokers = ["rabbit@c1", "rabbit@c2", "rabbit@c3"]
    queues = [{"name": "reply", "online": brokers}, {"name": "conductor", "online": brokers[:2]}, {"name": "dead"}]

    def said(*_: object) -> str:
        return json.dumps({"queues": queues})

    monkeypatch.setattr(rabbitmq_broker, "evaluate", said)
    assert rabbitmq_broker.whole("rabbit@c1", *brokers) == 1
    assert "2 of 3 queues lack a member such as conductor" in capsys.readouterr().out
    del queues[1:]
    assert rabbitmq_broker.whole("rabbit@c1", *brokers) == 0
