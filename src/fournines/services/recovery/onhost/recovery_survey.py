"""Gathers the evidence for `recovery_rule`: queues, daemons, and which hosts are dead."""

import json
import socket
import time
from collections.abc import Collection
from concurrent.futures import ThreadPoolExecutor
from contextlib import suppress
from xml.etree import ElementTree

from fournines.services.recovery.onhost.recovery_access import Access, execute
from fournines.services.recovery.onhost.recovery_rule import Operation, Queue, Survey, Work

PORT = 9204


def survey(access: Access, operations: Collection[Operation]) -> Survey:
    """Queues come first, so that a request that is delivered meanwhile is seen in its daemon."""
    at, controllers, addresses = time.monotonic(), tuple(access.config["controllers"]), access.config["hosts"]
    queues = {queue for each in operations for queue in each.queues}
    idle = _idle_queues(access, queues)
    named = {host for each in operations for host in (*controllers, *each.hosts)}
    with ThreadPoolExecutor(16) as pool:
        answers = {host: pool.submit(_ask, addresses[host]) for host in named if host in addresses}
    work = {host: each.result() for host, each in answers.items() if not each.exception()}
    # A host that refuses the connection, or answers nonsense, is alive.
    silent = {host for host, each in answers.items() if isinstance(each.exception(), UnreachableError)}
    dead = silent & dead_nodes(execute("crm_mon", "--one-shot", "--output-as=xml", timeout=10)) if silent else silent
    removed = {queue.host for queue in queues} - {"", access.config["cloud"], *addresses}
    return Survey(at, controllers, work, dead | removed, idle)


class UnreachableError(Exception):
    """Not even the host's kernel responds."""


def _ask(address: str) -> dict[str, Work]:
    try:
        connection = socket.create_connection((address, PORT), timeout=2)
    except ConnectionError:
        raise
    except OSError as error:
        raise UnreachableError from error
    connection.settimeout(15)
    with connection, connection.makefile("rb") as answer:
        return {service: Work(**fields) for service, fields in json.loads(answer.read(16 << 20)).items()}


def dead_nodes(crm_mon: str) -> set[str]:
    """Controllers that were fenced, declared lost, or shut down."""
    status = ElementTree.fromstring(crm_mon)  # noqa: S314 - Pacemaker's own output
    if status.find("./summary/current_dc[@with_quorum='true']") is None:
        return set()
    # Without fencing, Pacemaker calls every vanished node clean.
    fencing = status.find("./summary/cluster_options[@stonith-enabled='true']") is not None
    clean = status.iterfind("./nodes/node[@online='false'][@unclean='false'][@pending='false']")
    return {node.get("name", "") for node in clean if fencing or node.get("expected_up") == "false"}


def _idle_queues(access: Access, queues: Collection[Queue]) -> set[Queue]:
    """What cannot be read is not idle. RabbitMQ reports no consumers for a quorum queue without a leader."""
    idle: set[Queue] = set()
    for broker in {(each.service, each.cell) for each in queues}:
        with suppress(Exception), access.broker(*broker) as connection:
            for queue in (each for each in queues if (each.service, each.cell) == broker):
                with suppress(*connection.channel_errors), connection.channel() as channel:
                    _, messages, consumers = channel.queue_declare(queue.name, passive=True)
                    if consumers and not messages:
                        idle.add(queue)
    return idle
