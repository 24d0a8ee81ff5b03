"""Every RabbitMQ quorum queue has a leader and a replica on each broker.

The replicas are online and hold the same messages, and no broker has an alarm. No broker reports a network partition
since its last start: partitioned brokers all serve, but may disagree on which queues exist.

A queue declared while a broker was down gets its replica there at RabbitMQ's next membership reconciliation, which
the audit waits for.
"""

from __future__ import annotations

import json
from collections.abc import Collection, Mapping
from typing import Any

from fournines.drills.audits import Evidence, Outcome
from fournines.drills.audits._cells import CellAudit
from fournines.drills.audits._polling import poll_until_ok
from fournines.drills.request_rate import now
from fournines.errors import HostError
from fournines.hosts import Fleet, run
from fournines.model import cells
from fournines.services.rabbitmq import node
from fournines.services.rabbitmq import service as rabbitmq

_BROKER = "rabbitmq"
_CATCH_UP_S = 30
"""Time for a new replica to catch up."""
_NO_QUEUES = "nothing to check: no quorum queues"


class QuorumQueuesWhole(CellAudit):
    name = "quorum-queues-whole"
    service = _BROKER

    def look_in(self, evidence: Evidence, cell: str | None) -> tuple[Outcome, str]:
        service = cells.name_in(_BROKER, cell)
        brokers = [host.name for host in evidence.cloud.services[service].hosts]
        if not brokers:
            return "unknown", "cannot check the queues of an external RabbitMQ"
        within_s = rabbitmq.RECONCILIATION_INTERVAL_S + _CATCH_UP_S
        nodes = {host.name: node.name(evidence.cloud, host) for host in evidence.cloud.services[service].hosts}
        return poll_until_ok(
            lambda: judge(_query(evidence.fleet, nodes), dict.fromkeys(nodes.values())),
            within_s,
            final=_NO_QUEUES,
            pace=lambda: now(evidence.cloud),
        )


def judge(status: Mapping[str, Any], brokers: Collection[str]) -> tuple[Outcome, str]:
    """`status`: the output of `fournines.services.rabbitmq.service.queues`."""
    wanted = {f"rabbit@{name}" for name in brokers}
    broken = {f"{queue['vhost']}/{queue['name']}": why for queue in status["queues"] if (why := _defect(queue, wanted))}
    if status["alarms"]:
        return "fail", f"alarms: {'; '.join(status['alarms'])}"
    if status["partitions"]:
        return "fail", f"brokers report a network partition: {_names(status['partitions'])}"
    if broken:
        example = min(broken)
        return (
            "fail",
            f"{len(broken)} of {len(status['queues'])} queues are degraded, such as {example}: {broken[example]}",
        )
    if not status["queues"]:
        return "unknown", _NO_QUEUES
    return "ok", f"{len(status['queues'])} queues, each with a leader and an online member on {', '.join(brokers)}"


def _defect(queue: Mapping[str, Any], wanted: Collection[str]) -> str:
    """The queue's first defect, or an empty string."""
    members, online = {*queue.get("members", ())}, {*queue.get("online", ())}
    if absent := {*wanted} - members:
        return f"no member on {_names(absent)}"
    if foreign := members - {*wanted}:
        return f"a member on {_names(foreign)}, which is not a broker of this cloud"
    if down := members - online:
        return f"its member on {_names(down)} is down"
    if queue.get("differ"):
        return "its members have diverged: messages sent to it are lost"
    return "" if queue.get("leader") in wanted else "no leader"


def _names(brokers: Collection[str]) -> str:
    return ", ".join(sorted(broker.removeprefix("rabbit@") for broker in brokers))


def _query(fleet: Fleet, brokers: Mapping[str, str]) -> Mapping[str, Any]:
    """Queue status from the first broker that responds. `brokers`: host -> node name. Raises HostError."""
    errors: list[str] = []
    for name in brokers:
        command = rabbitmq.queues(brokers[name])
        try:
            status = run(fleet[name], command.argv, stdin=command.stdin, timeout=command.timeout)
            return json.loads(status)
        except HostError as error:
            errors.append(error.message.splitlines()[-1][:120])
        except ValueError:
            errors.append(f"{name}: invalid JSON output")
    raise HostError(", ".join(brokers), "; ".join(errors), code="AUDIT-READ-FAILED")
