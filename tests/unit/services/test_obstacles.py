"""Preflight checks for cloud file changes that a running cloud cannot take. SQLite stands in for MariaDB."""

from __future__ import annotations

import json
import re
import sqlite3
from collections.abc import Iterator
from dataclasses import replace
from pathlib import Path

import pytest
from edited_cloud import edited

from fournines.model import Cloud
from fournines.model.steps import Command
from fournines.model.strategies import ACTIVE_BACKUP
from fournines.services import catalogue
from fournines.state import Vault

TABLES = """
nova.services (host, `binary`, last_seen_up, disabled, deleted)
nova.instances (host, power_state, deleted)
nova_api.aggregates (id, name)
nova_api.cell_mappings (id, name, database_connection)
nova_api.host_mappings (cell_id, host)
neutron.ml2_geneve_allocations (geneve_vni, allocated)
neutron.ml2_vxlan_allocations (vxlan_vni, allocated)
nova_api.aggregate_hosts (aggregate_id, host)
nova_api.aggregate_metadata (aggregate_id, key, value)
neutron.agents (id, host, `binary`, heartbeat_timestamp, admin_state_up)
neutron.routerl3agentbindings (router_id, l3_agent_id)
neutron.networks (id, mtu, name, project_id, standard_attr_id)
neutron.networksegments (network_id, network_type, id, physical_network, segmentation_id)
neutron.standardattributes (id, description)
neutron.subnets (id, network_id, standard_attr_id, project_id, name, cidr, ip_version)
neutron.ports (id, network_id, device_owner)
neutron.ipallocations (subnet_id, port_id)
neutron.ml2_port_binding_levels (port_id, segment_id, driver)
keystone.project (id, name, domain_id)
cinder.volumes (host, cluster_name, deleted)
"""
NOW, LONG_AGO = "9999-01-01", "2020-01-01"


@pytest.fixture
def database() -> Iterator[sqlite3.Connection]:
    made = sqlite3.connect(":memory:")
    made.create_function("CONCAT", -1, lambda *parts: "".join(map(str, parts)))
    for schema in ("nova", "nova_api", "neutron", "cinder", "keystone"):
        made.execute(f"ATTACH ':memory:' AS {schema}")
    for table in TABLES.strip().splitlines():
        made.execute(f"CREATE TABLE {table}")
    yield made
    made.close()


def found(cloud: Cloud, vault: Vault, database: sqlite3.Connection, service: str) -> list[str]:
    """The obstacles found on the first controller. All controllers run the same queries."""
    rows: list[str] = []
    for obstacle in catalogue()[service].preflight_checks(cloud, vault):
        assert isinstance(obstacle.found, Command)
        assert obstacle.remedy
        if obstacle.host == cloud.services["galera"].hosts[0].name:
            query = json.loads(obstacle.found.stdin)["query"]
            query = re.sub(r"UTC_TIMESTAMP\(\) - INTERVAL (\d+) SECOND", r"datetime('now', '-\1 seconds')", query)
            rows += [text for (text,) in database.execute(query)]
    return rows


def words(message: str) -> set[str]:
    return set(re.findall(r"\w+", message))


def test_guests_on_a_removed_host(cloud: Cloud, vault: Vault, database: sqlite3.Connection) -> None:
    seen = [("g1", NOW, 0), ("old", NOW, 1), ("off", LONG_AGO, 0), ("emptied", NOW, 1), ("new", NOW, 0)]
    database.executemany("INSERT INTO nova.services VALUES (?, 'nova-compute', ?, ?, 0)", seen)
    guests = [("g1", 1), ("old", 1), ("old", 3), ("old", 4), ("off", 1), ("emptied", 4)]
    database.executemany("INSERT INTO nova.instances VALUES (?, ?, 0)", guests)
    old, new = found(cloud, vault, database, "nova")
    assert {"old", "compute", "2"} <= words(old)
    assert {"new", "compute", "0"} <= words(new)


def test_removed_controller_that_still_runs(cloud: Cloud, vault: Vault, database: sqlite3.Connection) -> None:
    seen = [("c1", NOW), ("c9", NOW), ("c8", LONG_AGO)]
    database.executemany("INSERT INTO nova.services VALUES (?, 'nova-scheduler', ?, 0, 0)", seen)
    (message,) = found(cloud, vault, database, "nova")
    assert {"c9", "controller"} <= words(message)


def test_a_zone_that_has_guests(cloud: Cloud, vault: Vault, database: sqlite3.Connection) -> None:
    database.executemany("INSERT INTO nova_api.aggregates VALUES (?, ?)", [(1, "r1"), (2, "r2"), (3, "yours")])
    database.executemany("INSERT INTO nova_api.aggregate_hosts VALUES (?, ?)", [(1, "g1"), (2, "g2"), (3, "g1")])
    zones = [(1, "availability_zone", "east"), (3, "availability_zone", "west")]
    database.executemany("INSERT INTO nova_api.aggregate_metadata VALUES (?, ?, ?)", zones)
    assert found(cloud, vault, database, "nova") == []
    database.executemany("INSERT INTO nova.instances VALUES (?, 4, 0)", [("g1",), ("g2",)])
    (message,) = found(cloud, vault, database, "nova")
    assert {"r1", "zone", "east"} <= words(message)


def test_routers_on_a_removed_host(cloud: Cloud, vault: Vault, database: sqlite3.Connection) -> None:
    agents = [("n1", NOW, 1), ("old", NOW, 1), ("off", LONG_AGO, 1), ("closed", NOW, 0)]
    for host, seen, up in agents:
        database.execute("INSERT INTO neutron.agents VALUES (?, ?, 'neutron-l3-agent', ?, ?)", (host, host, seen, up))
        database.execute("INSERT INTO neutron.routerl3agentbindings VALUES ('router', ?)", (host,))
    (message,) = found(cloud, vault, database, "neutron")
    assert {"old", "network", "1"} <= words(message)


def test_networks_whose_mtu_would_be_too_large(cloud: Cloud, vault: Vault, database: sqlite3.Connection) -> None:
    large = [("a", cloud.networks["tunnel"].mtu - 50), ("flat", 9000)]
    database.executemany("INSERT INTO neutron.networks (id, mtu) VALUES (?, ?)", large)
    database.executemany(
        "INSERT INTO neutron.networksegments (network_id, network_type) VALUES (?, ?)",
        [("a", "vxlan"), ("flat", "flat")],
    )
    assert found(cloud, vault, database, "neutron") == []
    smaller = replace(cloud.networks["tunnel"], mtu=1400)
    changed = replace(cloud, networks={**cloud.networks, "tunnel": smaller})
    (message,) = found(changed, vault, database, "neutron")
    assert {"1", str(cloud.networks["tunnel"].mtu - 50), "1350"} <= words(message)


def test_volumes_of_another_strategy(cloud: Cloud, vault: Vault, database: sqlite3.Connection) -> None:
    cinder = replace(cloud.services["cinder"], strategy=ACTIVE_BACKUP)
    other = replace(cloud, services={**cloud.services, "cinder": cinder})
    shared, single = ("c1@ceph#ceph", "lab@ceph#ceph"), ("lab@ceph#ceph", None)
    for volume, refused, good in ((shared, other, cloud), (single, cloud, other)):
        database.execute("DELETE FROM cinder.volumes")
        database.execute("INSERT INTO cinder.volumes VALUES (?, ?, 0)", volume)
        assert found(good, vault, database, "cinder") == []
        (message,) = found(refused, vault, database, "cinder")
        assert {"1", "strategy"} <= words(message)


def test_a_cell_keeps_its_id_and_its_hosts(cloud: Cloud, vault: Vault, database: sqlite3.Connection):
    two = edited(file=Path(__file__).parents[3] / "tests/support/cells.yaml")
    # Without racks there is no query of zones, whose syntax SQLite lacks.
    two = two.with_hosts(replace(host, rack=None) for host in two.hosts)
    url = "{scheme}://{username}:{password}@{hostname}:3402/{path}?{query}"
    database.execute("INSERT INTO nova_api.cell_mappings VALUES (1, 'cell2', ?)", (url,))
    database.execute("INSERT INTO nova_api.host_mappings VALUES (1, 'g3')")
    assert found(two, vault, database, "nova") == []
    for changed in (cloud, replace(two, cells={"cell2": 3}), two.with_hosts([replace(two.host("g3"), cell=None)])):
        (obstacle,) = found(changed, vault, database, "nova")
        assert "cell2" in words(obstacle)
