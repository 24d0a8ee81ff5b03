"""Which jobs delay a restart. SQLite stands in for MariaDB, and times are seconds from now."""

from __future__ import annotations

import os
import re
import sqlite3
import subprocess
from dataclasses import replace

import pytest

from fournines.model.strategies import ACTIVE_BACKUP
from fournines.ops.maintain import duties
from fournines.services import catalogue

TABLES = {
    "cinder.services (id, host, `binary`, updated_at, disabled, disabled_reason)": [
        *((n, f"c{n}", "cinder-backup", -9999 * (n == 3), 0, None) for n in (1, 2, 3)),
        *((10 + n, f"c{n}@ceph", "cinder-volume", -9999 * (n == 3), 0, None) for n in (1, 2, 3)),
    ],
    "cinder.backups (id, status, host, encryption_key_id)": [
        ("restore", "restoring", "c1", None),
        ("resumes", "deleting", "c1", None),
        ("dead", "creating", "c3", None),
    ],
    "cinder.workers (resource_id, service_id)": [("download", 11), ("ended", 11), ("snapshot", 12), ("dead", 13)],
    "cinder.snapshots (id, status)": [("snapshot", "creating")],
    "cinder.volumes (id, status, updated_at, project_id)": [
        ("download", "downloading", -999, "p"),
        ("ended", "available", 0, "p"),
        ("dead", "downloading", 0, "p"),
        ("upload", "uploading", -999, "p"),
        ("abandoned", "uploading", -999, "q"),
    ],
    "glance.images (owner, status, updated_at)": [("p", "saving", -999)],
    "nova.services (host, `binary`, last_seen_up)": [("g1", "nova-compute", 0), ("g2", "nova-compute", 0)],
    "nova.instances (uuid, host, vm_state, task_state, updated_at)": [
        ("build", "g1", "building", None, 0),
        ("abandoned", "g1", "active", "image_uploading", -9999),
        ("moving", "g1", "active", "migrating", 0),
        ("moved", "g2", "active", None, 0),
        ("resized", "g2", "resized", None, 0),
        ("dead", "g3", "active", "migrating", 0),
    ],
    "nova.migrations (instance_uuid, source_compute, dest_compute, status, migration_type, updated_at)": [
        ("moving", "g1", "g2", "queued", "live-migration", -999),
        ("moved", "g1", "g2", "running", "live-migration", 0),
        ("resized", "g1", "g2", "finished", "resize", 0),
        ("dead", "g3", "g2", "running", "live-migration", 0),
    ],
    "heat.service (engine_id, host, created_at, updated_at, deleted_at)": [
        ("new", "c1", 0, None, None),
        ("old", "c1", -9999, -999, None),
    ],
    "heat.resource (stack_id, engine_id)": [("create", "new"), ("dead", "old"), ("idle", None)],
    "heat.stack_lock (stack_id, engine_id)": [("suspend", "new")],
}


@pytest.fixture
def sql():
    made = sqlite3.connect(":memory:")
    for schema in ("nova", "cinder", "glance", "heat"):
        made.execute(f"ATTACH ':memory:' AS {schema}")
    for table, rows in TABLES.items():
        made.execute(f"CREATE TABLE {table[:-1]}, deleted DEFAULT 0)")
        made.executemany(f"INSERT INTO {table} VALUES ({', '.join('?' * len(rows[0]))})", rows)
    yield lambda text: made.execute(re.sub(r"UTC_TIMESTAMP\(\) - INTERVAL (\d+) SECOND", r"-\1", text)).fetchall()
    made.close()


def declared(cloud, unit, host, reason="nines restart"):
    service = catalogue().get(unit) or catalogue()[unit.partition("-")[0]]
    return next(it for it in service.long_jobs(cloud, cloud.host(host), reason) if it.units == (f"{unit}.service",))


@pytest.mark.parametrize(
    ("unit", "jobs"),
    [
        ("cinder-backup", {"c1": "restore", "c2": "", "c3": ""}),
        ("cinder-volume", {"c1": "download upload", "c2": "snapshot upload", "c3": "upload"}),
        ("nova-compute", {"g1": "build moved moving", "g2": "moved moving"}),
        ("heat-engine", {"c1": "create suspend", "c2": ""}),
    ],
)
def test_only_running_jobs_count(cloud, sql, unit, jobs):
    for host, names in jobs.items():
        steps = declared(cloud, unit, host).before
        assert sorted(row[1] for row in sql(steps[-1].done.stdin)) == names.split()
        assert all(step.advisory for step in steps)


def test_the_last_backup_daemon_stays_enabled_and_only_the_own_mark_is_cleared(cloud, sql):
    disabled = "SELECT host, disabled_reason FROM cinder.services WHERE disabled"
    maintain, restart = declared(cloud, "cinder-backup", "c1", "nines maintain"), declared(cloud, "cinder-backup", "c1")
    for step in (maintain.before[0], declared(cloud, "cinder-backup", "c2").before[0], *restart.before, *restart.after):
        sql(step.run.stdin)
        assert sql(disabled) == [("c1", "nines maintain")]
    sql(maintain.after[0].run.stdin)
    assert sql(disabled) == []


@pytest.mark.parametrize(
    ("unit", "program", "script", "idle"),
    [
        ("cinder-backup", "mariadb", "true", True),
        ("cinder-backup", "mariadb", "echo backup", False),
        ("cinder-backup", "mariadb", "false", False),
        ("glance-api", "ss", "echo bytes_acked:90 bytes_received:999999", True),
        ("glance-api", "ss", "echo bytes_acked:90 bytes_received:1000000", False),
        ("glance-api", "ss", "false", False),
    ],
)
def test_unreadable_is_not_idle(cloud, tmp_path, unit, program, script, idle):
    for name, text in (("systemctl", "true"), (program, script)):
        (tmp_path / name).write_text(f"#!/bin/sh\n{text}\n")
        (tmp_path / name).chmod(0o755)
    argv = declared(cloud, unit, "c1").before[-1].done.argv
    assert (subprocess.run(argv, env={"PATH": f"{tmp_path}:{os.defpath}"}, check=False).returncode == 0) == idle


def test_a_dead_controller_is_not_asked(cloud):
    assert declared(replace(cloud, away=frozenset(["c1"])), "nova-compute", "g1").before[0].host == "c2"


def test_pacemakers_daemons_finish_their_jobs_before_standby(cloud):
    moved = replace(
        cloud, services={**cloud.services, "cinder": replace(cloud.services["cinder"], strategy=ACTIVE_BACKUP)}
    )
    assert [duty.name for duty in duties(moved, "c1")] == ["pacemaker-jobs", "control", "jobs", "api"]
    assert [duty.name for duty in duties(cloud, "c1")] == ["control", "jobs", "api"]


@pytest.mark.parametrize(
    ("reason", "disabled"), [("nines maintain", []), ("nines restart", []), ("bad disk", [("c1",)])]
)
def test_a_restore_ends_only_our_own_drains(cloud, sql, reason, disabled):
    sql(declared(cloud, "cinder-backup", "c1", reason).before[0].run.stdin)
    sql(catalogue()["cinder"].database.after_restore)
    assert sql("SELECT host FROM cinder.services WHERE disabled") == disabled
