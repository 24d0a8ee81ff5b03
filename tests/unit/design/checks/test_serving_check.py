"""Control-plane concurrency: API workers, database connections and queues."""

from __future__ import annotations

from collections.abc import Callable, Sequence
from pathlib import Path

from fournines.design.checks import Finding
from fournines.model import load
from fournines.services import catalogue
from fournines.services.galera.connections import ConnectionCount, connection_count
from fournines.services.openstack.common import database
from fournines.services.openstack.common.database import OVERFLOW, POOL
from fournines.state import Vault

Findings = Callable[..., Sequence[Finding]]
Modified = Callable[..., str]
LAB = Path(__file__).parents[4] / "clouds/lab.yaml"


def test_too_many_requests_at_once(modified: Modified, good: str, findings: Findings) -> None:
    assert not findings(good, "CAPACITY-API"), "two controllers with three Nova requests each"
    (found,) = findings(modified(("requests_at_once: 6", "requests_at_once: 7")), "CAPACITY-API")
    assert (found.severity, found.subject, found.loc) == ("warning", "nova", ("load", "requests_at_once"))
    assert "6 at nova (3 each)" in found.why
    more = ("services:\n", "services:\n  nova: {api_processes: 6}\n")
    assert not findings(modified(("requests_at_once: 6", "requests_at_once: 7"), more), "CAPACITY-API")


def test_the_tightest_api_is_named_and_the_others_listed(modified: Modified, findings: Findings) -> None:
    (found,) = findings(modified(("requests_at_once: 6", "requests_at_once: 30")), "CAPACITY-API")
    assert found.subject == "nova"
    assert "neutron" in found.why
    assert "keystone" not in found.why, "24 each"


def test_the_pools_are_those_that_are_rendered(tmp_path: Path) -> None:
    options = database.oslo_options(load(LAB, catalogue()), Vault(tmp_path), "glance")
    assert (options["max_pool_size"], options["max_overflow"]) == (POOL, OVERFLOW)


def test_database_connections_per_service(tmp_path: Path) -> None:
    cloud = load(LAB, catalogue())

    def of(name: str) -> ConnectionCount:
        return connection_count(catalogue()[name], cloud)

    assert of("keystone") == ConnectionCount(4, 4), "one process; four threads in a lab"
    assert of("neutron") == ConnectionCount(5 + 5, 8 + 25), "the API and one RPC worker"
    # Two single-request APIs and three workers, each with three databases: API, cell and cell0.
    assert of("nova") == ConnectionCount(3 * (2 + 3 * 5), 3 * (2 + 3 * 25))
    assert of("haproxy") == ConnectionCount(0, 0)
    file = tmp_path / "lab.yaml"
    file.write_text(LAB.read_text() + "services: {nova: {conductor_workers: 4}, keystone: {processes: 3}}\n")
    cloud = load(file, catalogue())
    assert of("nova").kept == 3 * (2 + 6 * 5)
    assert of("keystone") == ConnectionCount(12, 12)
    file.write_text(LAB.read_text() + "services: {keystone: {processes: 3, threads: 16}}\n")
    cloud = load(file, catalogue())
    assert of("keystone") == ConnectionCount(15, 48)


def test_more_connections_than_the_writer_allows(modified: Modified, good: str, findings: Findings) -> None:
    assert not findings(good, "CAPACITY-DATABASE"), "the default covers peak load on all daemons at once"
    galera = "services:\n  galera: {max_connections: "
    (found,) = findings(modified(("services:\n", galera + "1000}\n")), "CAPACITY-DATABASE")
    assert (found.severity, found.subject) == ("note", "galera"), "reached only if all daemons peak at once"
    (found,) = findings(modified(("services:\n", galera + "300}\n")), "CAPACITY-DATABASE")
    assert (found.severity, found.loc) == ("error", ("services", "galera", "max_connections"))
    assert "357 connections" in found.why
    assert "allows 300" in found.why


def test_undeclared_load_is_reported_with_the_available_capacity(
    modified: Modified, good: str, findings: Findings
) -> None:
    assert not findings(good, "CAPACITY-API-UNKNOWN")
    (found,) = findings(modified((", requests_at_once: 6", "")), "CAPACITY-API-UNKNOWN")
    assert (found.severity, found.subject, found.loc) == ("note", "controllers", ("load",))
    assert "6 concurrent requests at nova" in found.why


def test_more_quorum_queues_than_rabbitmq_advises(modified: Modified, findings: Findings) -> None:
    """Three network hosts and three controllers with two workers have 315 queues; each compute host adds 25."""

    def found(computes: int) -> list[tuple[str, str]]:
        text = modified(("cmp[5-6]", f"cmp[5-{computes}]"), ("[45-46]", f"[45-{40 + computes}]"))
        return [(each.severity, each.subject) for each in findings(text, "CAPACITY-QUEUES")]

    assert found(187) == []
    assert found(188) == [("warning", "rabbitmq")]


def test_streams_are_advised_and_leave_room_for_more_hosts(modified: Modified, findings: Findings) -> None:
    hosts = ("cmp[5-6]", "cmp[5-200]"), ("[45-46]", "[45-240]")
    (found,) = findings(modified(*hosts), "CAPACITY-QUEUES")
    assert "stream_fanout" in found.fix
    streams = "\nservices:\n", "\nservices:\n  rabbitmq: {stream_fanout: true}\n"
    assert not findings(modified(*hosts, streams), "CAPACITY-QUEUES")
