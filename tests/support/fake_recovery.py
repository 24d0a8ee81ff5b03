"""Recovery's `Access` on SQLite and an RBD pool in memory. Recovery's real queries run against it."""

import json
import sqlite3
from configparser import ConfigParser
from dataclasses import dataclass, field
from datetime import datetime
from unittest.mock import Mock

from fournines.services.recovery.onhost.recovery_sources import sources


@dataclass
class Image:
    snapshots: dict[str, int] = field(default_factory=dict)
    """Name -> ID."""
    clones: int = 0


class FakeAccess:
    def __init__(self, schema):
        self.database = sqlite3.connect(":memory:")
        self.database.row_factory = sqlite3.Row
        self.database.executescript(schema)
        self.images = {}
        self.trash = {}
        self.rbd_calls = 0
        self.request = Mock(return_value={"allocations": {"g1": {}}})
        self.config = {
            "services": ["nova", "cinder", "ceph"],
            "cells": {"": {"controllers": []}},
            "hosts": {},
            "rbd_backends": ["ceph"],
            "guest_pool": "vms",
        }
        self._sources = {each.name: each for each in sources(self.config)}

    def find(self, source):
        return list(self._sources[source].find(self))

    def options(self, service):
        options = ConfigParser({"backup_ceph_user": "cinder-backup", "backup_ceph_pool": "backups"})
        options["ceph"] = {"rbd_user": "cinder", "rbd_pool": "volumes"}
        return options

    def insert(self, table, **row):
        self.database.execute(f"INSERT INTO {table} ({', '.join(row)}) VALUES {_literal(tuple(row.values()))}")

    def rows(self, service, query, *values, cell=""):
        found = self.database.execute(query % tuple(map(_literal, values)))
        return [{name: _typed(name, value) for name, value in dict(row).items()} for row in found]

    def update(self, service, table, expected, changes, cell=""):
        assignments = ", ".join(f"{name} = {_literal(value)}" for name, value in changes.items())
        conditions = " AND ".join(f"{name} IS {_literal(value)}" for name, value in expected.items())
        if not self.database.execute(f"UPDATE {table} SET {assignments} WHERE {conditions}").rowcount:
            raise RuntimeError(f"the row in {table} has changed")

    def rbd(self, user, *argv):
        self.rbd_calls += 1
        name = argv[-1]
        match argv:
            case ("ls", pool):
                return "\n".join(each.partition("/")[2] for each in self.images if each.startswith(f"{pool}/"))
            case ("info" | "status", *_):
                return '{"watchers": []}'
            case ("children", "--all", *_):
                return json.dumps([{}] * self.images[name].clones)
            case ("snap", "ls", *_):
                found = self.images[name].snapshots.items()
                return json.dumps([{"name": each, "id": key, "protected": "false"} for each, key in found])
            case ("snap", "rm", _, "--snap-id", key, _):
                image = self.images[name]
                image.snapshots = {each: other for each, other in image.snapshots.items() if other != int(key)}
            case ("snap", "purge", *_):
                self.images[name].snapshots = {}
            case ("trash", "mv", *_):
                self.trash[name] = self.images.pop(name)
            case ("rm", *_):
                assert not self.images.pop(name).snapshots
            case _:
                raise AssertionError(argv)
        return ""


def _literal(value):
    if isinstance(value, tuple):
        return f"({', '.join(map(_literal, value))})"
    return "NULL" if value is None else repr(value)


def _typed(column, value):
    return datetime.fromisoformat(value) if value and column.endswith("_at") else value
