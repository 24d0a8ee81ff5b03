"""Which servers recovery picks from Nova's tables, and how it would end them. The suite `interrupted` ends them."""

import sqlite3
from unittest.mock import Mock

import pytest

from fournines.services.recovery.onhost import recovery_nova_remedies
from fournines.services.recovery.onhost.recovery_nova import servers

SCHEMA = """
ATTACH ':memory:' AS nova_api;
CREATE TABLE nova_api.build_requests (id, instance_uuid);
CREATE TABLE instances (vm_state, task_state, host, uuid DEFAULT 'a', project_id, updated_at, deleted DEFAULT 0);
CREATE TABLE migrations (id INTEGER PRIMARY KEY, migration_type, status, instance_uuid DEFAULT 'a', updated_at,
    source_compute DEFAULT 'g1', dest_compute DEFAULT 'g2', cross_cell_move, deleted DEFAULT 0);
CREATE TABLE services (host, forced_down, topic DEFAULT 'compute', deleted DEFAULT 0);
INSERT INTO services (host, forced_down) VALUES ('g1', 0), ('g2', 0), ('dead', 1);
CREATE TABLE compute_nodes (uuid, host);
CREATE TABLE allocations (consumer_id, resource_provider_id);
CREATE TABLE resource_providers (id, uuid);
"""


def literal(value):
    if isinstance(value, tuple):
        return f"({', '.join(map(literal, value))})"
    return "NULL" if value is None else repr(value)


class Tables:
    def __init__(self, database):
        self.database, self.config = database, {"cells": {"": {"controllers": []}}}

    def rows(self, service, query, *values, cell=""):
        return [dict(row) for row in self.database.execute(query % tuple(map(literal, values)))]


def find(state, task, host, *moves):
    database = sqlite3.connect(":memory:")
    database.row_factory = sqlite3.Row
    database.executescript(SCHEMA)
    database.execute("INSERT INTO instances (vm_state, task_state, host) VALUES (?, ?, ?)", (state, task, host))
    database.executemany("INSERT INTO migrations (migration_type, status) VALUES (?, ?)", map(str.split, moves))
    found = list(servers(Tables(database), ""))
    database.close()
    return found


@pytest.mark.parametrize(
    "server",
    [
        ("active", None, "g1"),
        ("resized", None, "g2", "resize finished"),
        ("resized", None, "g2", "resize pre-migrating", "resize finished"),
        ("active", "migrating", "g1", "live-migration queued"),
        ("active", "migrating", "g1", "live-migration running"),
        ("active", "rebuilding", "dead", "evacuation accepted"),
        ("active", None, "g2", "live-migration accepted", "evacuation done"),
    ],
)
def test_left_alone(server):
    assert find(*server) == []


@pytest.mark.parametrize(
    ("server", "remedy"),
    [
        (("building", None, None), "set it to ERROR"),
        (("active", "rebuilding", "g1", "resize confirmed"), "set it to ERROR"),
        (("shelved_offloaded", "spawning", None), "keep it shelved"),
        (("shelved", "shelving_offloading", "g1"), "finish the shelving"),
        (("stopped", "resize_prep", "g1"), "cancel the move, which had not begun"),
        (("active", None, "g1", "migration pre-migrating"), "cancel its abandoned migration"),
        (("active", "resize_finish", "g2", "resize post-migrating"), "set it and its migration to ERROR"),
        (("resized", None, "g2", "resize confirming"), "confirm the resize again"),
    ],
)
def test_ended_automatically(server, remedy):
    assert [(each.remedy, each.automatic) for each in find(*server)] == [(remedy, True)]


def test_both_ends_of_a_move_are_asked_and_an_unmarked_one_needs_confirmation():
    (found,) = find("active", None, "g1", "live-migration preparing")
    assert (found.hosts, found.automatic) == (("g1", "g2"), False)


@pytest.mark.parametrize("task", ["deleting", "shelving_offloading"])
def test_a_failed_request_leaves_the_task_for_a_retry(task):
    access, server = Mock(request=Mock(side_effect=OSError)), {"uuid": "a", "vm_state": "shelved", "task_state": task}
    with pytest.raises(OSError):  # noqa: PT011
        recovery_nova_remedies.remedy(access, "", server, None)[1]()
    assert [call.args[3]["task_state"] for call in access.update.call_args_list] == [None, task]


def test_a_confirmation_changes_nothing_while_the_source_is_down():
    access, server = Mock(), {"uuid": "a", "vm_state": "resized", "task_state": None}
    access.request.return_value = {"services": [{"host": "g1", "state": "down"}, {"host": "g2", "state": "up"}]}
    move = {"status": "confirming", "source_compute": "g1", "cross_cell_move": 0, "migration_type": "resize"}
    with pytest.raises(RuntimeError, match="g1 is down"):
        recovery_nova_remedies.remedy(access, "", server, move)[1]()
    access.update.assert_not_called()
