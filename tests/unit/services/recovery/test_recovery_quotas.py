"""The query for quota drift, on the columns of Cinder's schema that it reads."""

import sqlite3
from configparser import RawConfigParser
from contextlib import closing

import pytest

from fournines.services.recovery.onhost import recovery_quotas

COMMON = "id INTEGER PRIMARY KEY, project_id DEFAULT 'p', deleted DEFAULT 0"
TABLES = {
    "volumes": ", size, use_quota DEFAULT 1",
    "snapshots": ", volume_size, use_quota DEFAULT 1",
    "backups": ", size",
    "groups": "",
    "reservations": "",
    "quota_usages": ", resource, in_use",
}
USAGE = {"volumes": 2, "snapshots": 1, "gigabytes": 9, "backups": 1, "backup_gigabytes": 2, "groups": 1}


class Cinder:
    def __init__(self, database):
        self.database, self.config, self.commands = database, RawConfigParser(), []
        database.row_factory = sqlite3.Row
        for table, columns in TABLES.items():
            database.execute(f"CREATE TABLE `{table}` ({COMMON}{columns})")

    def add(self, table, **row):
        self.database.execute(f"INSERT INTO `{table}` ({','.join(row)}) VALUES (:{',:'.join(row)})", row)

    def rows(self, _, query, *values):
        return self.database.execute(query.replace("%s", "?"), values).fetchall()

    def options(self, _):
        return self.config

    def manage(self, _, *argv):
        self.commands.append(argv)

    def drift(self):
        return {each.project: each.version for each in recovery_quotas.usages(self)}


@pytest.fixture
def cinder():
    with closing(sqlite3.connect(":memory:")) as database:
        found = Cinder(database)
        for project in "pq":
            found.add("volumes", project_id=project, size=2)
            found.add("volumes", project_id=project, size=5)
            found.add("snapshots", project_id=project, volume_size=2)
            found.add("backups", project_id=project, size=2)
            found.add("groups", project_id=project)
            for resource, in_use in (USAGE | {"volumes_fast": 1}).items():
                found.add("quota_usages", project_id=project, resource=resource, in_use=in_use)
        yield found


def test_temporary_and_deleted_resources_use_no_quota(cinder):
    for exempt in ({"use_quota": 0}, {"deleted": 1}):
        cinder.add("volumes", size=3, **exempt)
        cinder.add("snapshots", volume_size=3, **exempt)
    assert cinder.drift() == {}


@pytest.mark.parametrize(
    ("table", "drift"),
    [
        ("volumes", "gigabytes 7, volumes 2"),
        ("snapshots", "gigabytes 2, snapshots 1"),
        ("backups", "backup_gigabytes 2, backups 1"),
        ("groups", "groups 1"),
    ],
)
def test_a_deletion_that_freed_no_quota_is_recounted(cinder, table, drift):
    cinder.database.execute(f"UPDATE `{table}` SET deleted = 1 WHERE project_id = 'p'")
    assert cinder.drift() == {"p": drift}
    (found,) = recovery_quotas.usages(cinder)
    found.action()
    assert (found.automatic, cinder.commands) == (True, [("python3", recovery_quotas.QUOTA_SYNC, "p")])


def test_a_request_in_progress_is_no_drift(cinder):
    cinder.add("volumes", size=1)
    cinder.add("reservations", project_id="p")
    assert cinder.drift() == {}
    cinder.database.execute("UPDATE reservations SET deleted = 1")
    assert cinder.drift() == {"p": "gigabytes -1, volumes -1"}


def test_snapshots_can_be_exempt_from_gigabytes(cinder):
    cinder.config["DEFAULT"]["no_snapshot_gb_quota"] = "True"
    cinder.database.execute("UPDATE quota_usages SET in_use = 7 WHERE resource = 'gigabytes' AND project_id = 'p'")
    assert cinder.drift() == {"q": "gigabytes 2"}
