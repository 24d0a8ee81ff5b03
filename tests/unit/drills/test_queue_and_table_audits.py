"""The quorum queue and table audits: detection, waiting for self-repair, and `unknown` when a host cannot be read."""

from __future__ import annotations

import json
import sys
import time
from collections.abc import Mapping, Sequence
from dataclasses import dataclass, field, replace
from typing import Any

import pytest
from views import cloud

from fournines.clients.probes import Api
from fournines.drills.audits import Evidence, Outcome, catalogue
from fournines.drills.audits import quorum_queues_whole as queues
from fournines.drills.audits._polling import poll_until_ok
from fournines.errors import HostError
from fournines.model.cloud import Placement
from fournines.model.strategies import QUORUM
from fournines.services.galera.onhost import galera_tables

BROKERS = ("c1", "c2", "c3")
ALL = [f"rabbit@{name}" for name in BROKERS]
NO_API = Api(endpoints={}, ca_file="", username="", password="", project="")


def queue(**changed: Any) -> dict[str, Any]:
    return {"vhost": "nova", "name": "conductor", "members": ALL, "online": ALL, "leader": ALL[1]} | changed


@pytest.mark.parametrize(
    ("odd", "outcome", "why"),
    [
        (queue(), "ok", "2 queues"),
        (queue(members=ALL[:2], online=ALL[:2]), "fail", "nova/conductor: no member on c3"),
        (queue(online=ALL[1:]), "fail", "its member on c1 is down"),
        (queue(leader=""), "fail", "no leader"),
        (queue(differ=True), "fail", "diverged"),
        (queue(members=[*ALL, "rabbit@c4"]), "fail", "c4, which is not a broker"),
        ({"vhost": "nova", "name": "conductor"}, "fail", "no member on c1, c2, c3"),
    ],
)
def test_queue_defects(odd: dict[str, Any], outcome: Outcome, why: str) -> None:
    status = {"queues": [queue(name="other"), odd], "alarms": [], "partitions": []}
    assert queues.judge(status, BROKERS)[0] == outcome
    assert why in queues.judge(status, BROKERS)[1]


def test_alarms_partitions_and_no_queues() -> None:
    assert queues.judge({"queues": [queue()], "alarms": ["{disk,c1}"], "partitions": []}, BROKERS) == (
        "fail",
        "alarms: {disk,c1}",
    )
    parted = {"queues": [queue()], "alarms": [], "partitions": ALL[1:]}
    outcome, detail = queues.judge(parted, BROKERS)
    assert outcome == "fail"
    assert detail.endswith("partition: c2, c3")
    assert queues.judge({"queues": [], "alarms": [], "partitions": []}, BROKERS)[0] == "unknown"


@dataclass
class ScriptedHost:
    """A host whose commands print these texts in turn, repeating the last. None: the host is off."""

    name: str
    texts: Sequence[str | None]
    commands: list[tuple[str, ...]] = field(default_factory=list[tuple[str, ...]])

    def argv(self, command: Sequence[str]) -> list[str]:
        text = self.texts[min(len(self.commands), len(self.texts) - 1)]
        self.commands.append(tuple(command))
        if text is None:
            raise HostError(self.name, "is off")
        return [sys.executable, "-c", "import sys; sys.stdin.read(); print(sys.argv[1])", text]


def look(audit: str, fleet: Mapping[str, ScriptedHost]) -> tuple[Outcome, str]:
    services = {**cloud().services, "rabbitmq": Placement("rabbitmq", QUORUM, cloud().hosts, (), ())}
    return catalogue()[audit].look(Evidence(replace(cloud(), services=services), fleet, {}, {}, NO_API))


def test_the_first_responding_broker_is_polled_until_ok() -> None:
    whole = json.dumps({"queues": [queue()], "alarms": [], "partitions": []})
    growing = json.dumps({"queues": [queue(online=ALL[:2])], "alarms": [], "partitions": []})
    fleet = {
        "c1": ScriptedHost("c1", [None]),
        "c2": ScriptedHost("c2", ["no answer"]),
        "c3": ScriptedHost("c3", [growing, whole]),
    }
    outcome, detail = look("quorum-queues-whole", fleet)
    assert outcome == "ok"
    assert detail.startswith("1 queues, each with a leader")
    assert detail.endswith("s after the first check")
    assert len(fleet["c3"].commands) == 2
    assert fleet["c3"].commands[0] == ("python3", "-IS", "-", "queues", "rabbit@c3")


def test_absent_queues_are_not_awaited() -> None:
    none = json.dumps({"queues": [], "alarms": [], "partitions": []})
    fleet = {name: ScriptedHost(name, [none]) for name in BROKERS}
    outcome, detail = look("quorum-queues-whole", fleet)
    assert outcome == "unknown"
    assert "no quorum queues" in detail
    assert len(fleet["c1"].commands) == 1


def test_no_poll_starts_after_the_timeout() -> None:
    began: list[float] = []

    def slow() -> tuple[Outcome, str]:
        began.append(time.monotonic())
        time.sleep(0.1)
        return "fail", "not yet"

    assert poll_until_ok(slow, 0.15, every_s=0.1)[0] == "fail"
    assert len(began) == 1, "the next one would begin too late"


def test_slow_cpus_extend_the_polling_timeout() -> None:
    later: list[tuple[Outcome, str]] = [("ok", "whole"), ("fail", "on its way"), ("fail", "on its way")]
    assert poll_until_ok(later.pop, 0.15, every_s=0.1, pace=lambda: 0.001)[0] == "ok"


def test_polling_is_bounded_and_returns_the_last_result() -> None:
    seen = iter([("fail", "1"), ("unknown", "2"), ("ok", "3"), ("fail", "4")])

    def next_one() -> tuple[Outcome, str]:
        return next(seen)  # type: ignore[return-value]

    assert poll_until_ok(next_one, 5, every_s=0.001)[0] == "ok"
    assert poll_until_ok(next_one, 0) == ("fail", "4")

    def cannot() -> tuple[Outcome, str]:
        raise HostError("c1", "is off")

    assert poll_until_ok(cannot, 0.02, every_s=0.01)[0] == "unknown", "an error is never ok"


def tables(**contents: dict[str, list[int]]) -> str:
    return json.dumps({f"nova.{name}": cells for name, cells in contents.items()})


SAME = tables(a={"0": [2, 77]}, b={})


def members(c1: Sequence[str | None], c2: Sequence[str | None], c3: Sequence[str | None]) -> dict[str, ScriptedHost]:
    return {name: ScriptedHost(name, texts) for name, texts in zip(BROKERS, (c1, c2, c3), strict=True)}


def test_equal_tables_are_read_once() -> None:
    fleet = members([SAME], [SAME], [SAME])
    assert look("tables-equal", fleet) == ("ok", "2 tables, 2 rows on each of c1, c2, c3")
    assert [len(host.commands) for host in fleet.values()] == [1, 1, 1]


def test_only_differing_tables_are_reread() -> None:
    behind = tables(a={"0": [1, 5]}, b={})
    fleet = members([SAME], [SAME], [behind, SAME])
    assert look("tables-equal", fleet)[0] == "ok", "the write was in flight"
    assert fleet["c3"].commands[1] == ("python3", "-IS", "-", "1000", "nova.a")


@pytest.mark.parametrize(
    ("odd", "why"),
    [
        (tables(a={"0": [1, 5]}, b={}), "nova.a on c3 differs from c1: missing rows: 1"),
        (tables(a={"0": [2, 78]}, b={}), "nova.a on c3 differs from c1: changed rows: 1"),
        (tables(a={"0": [2, 77]}, b={"7": [3, 9]}), "nova.b on c3 differs from c1: extra rows: 3"),
        (tables(a={"0": [2, 77]}), "nova.b on c3 differs from c1: missing rows: 1"),
    ],
    ids=["row", "contents", "more", "no such table"],
)
def test_a_persistent_difference_fails(odd: str, why: str) -> None:
    assert look("tables-equal", members([SAME], [SAME], [odd])) == ("fail", why)
    assert look("tables-equal", members([SAME], [None], [odd]))[0] == "fail", "even with a host unknown"


def test_unread_or_unstable_tables_give_unknown() -> None:
    outcome, detail = look("tables-equal", members([SAME], [None], [SAME]))
    assert outcome == "unknown"
    assert "c2" in detail
    assert look("tables-equal", members([SAME], ["nonsense"], [SAME]))[0] == "unknown"
    assert look("tables-equal", members([None], [None], [None]))[0] == "unknown"
    odd = tables(a={"0": [1, 5]}, b={})
    with pytest.raises(HostError, match="c3") as caught:
        look("tables-equal", members([SAME], [SAME], [odd, None]))
    assert caught.value.code == "AUDIT-READ-FAILED"
    busy = [tables(a={"0": [2, each]}, b={}) for each in range(100, 110)]
    outcome, detail = look("tables-equal", members([SAME], [SAME], busy))
    assert outcome == "unknown"
    assert all(value in detail for value in ("3 consecutive", "of 6", "nova.a"))


def test_checksum_statement() -> None:
    text = galera_tables.select("nova.ports", ["id", "host"], ["id"], 7)
    assert text.startswith("SELECT 'nova.ports', CRC32(CONCAT_WS(',', QUOTE(`id`))) MOD 7 AS cell, COUNT(*), BIT_XOR(")
    assert "MD5(CONCAT_WS(',', QUOTE(`id`), QUOTE(`host`)))" in text
    assert text.endswith("FROM `nova`.`ports` GROUP BY 2")


CLIENT = """#!/bin/sh
input=$(cat)
case "$input" in
    *information_schema.columns*) printf 'nova\\tports\\tid\\t1\\nnova\\tports\\thost\\t0\\nnova\\tempty\\tid\\t1\\n' ;;
    *CONSISTENT*'FROM `nova`.`ports`'*) printf 'nova.ports\\t0\\t3\\t18446744073709551615\\n' ;;
esac
"""


def test_checksum_program_output(tmp_path: Any, monkeypatch: pytest.MonkeyPatch) -> None:
    (tmp_path / "mariadb").write_text(CLIENT)
    (tmp_path / "mariadb").chmod(0o755)
    monkeypatch.setenv("PATH", f"{tmp_path}:/usr/bin:/bin")
    assert galera_tables.read(1, []) == {"nova.ports": {"0": [3, 2**64 - 1]}, "nova.empty": {}}
    assert galera_tables.read(9, ["nova.empty", "nova.gone"]) == {"nova.empty": {}}
    (tmp_path / "mariadb").write_text("#!/bin/sh\necho 'ERROR 1047: not ready' >&2\nexit 1\n")
    with pytest.raises(SystemExit, match="1047"):
        galera_tables.read(1, [])
