"""Cinder's long jobs: a starting daemon sets those that its predecessor left to `error`.

cinder-volume is never disabled. A cluster's members share one queue, which a disabled member still reads, and disabling
a single daemon would fail every new volume.
"""

from __future__ import annotations

from fournines.model.cloud import Cloud, Host
from fournines.model.steps import Disruption, Step
from fournines.services.openstack.common import database, long_jobs
from fournines.services.openstack.common.long_jobs import recent
from fournines.services.pacemaker import managed

_BACKUP_S = 3600.0
_UNOWNED_S = 300.0
"""Cinder does not record which daemon uploads, reimages or retypes a volume. Such a job counts on every member for this
long, and an upload also while Glance receives data from its project."""
ENABLE_BACKUPS = (
    "UPDATE cinder.services SET disabled = 0, disabled_reason = NULL"
    " WHERE disabled_reason IN ('nines maintain', 'nines restart')"
)
"""For a database that was backed up during a drain. Nothing else would enable that host's daemon again."""


def volumes(cloud: Cloud, host: Host) -> Disruption:
    name = cloud.name if cloud.services["cinder"].strategy.moves else host.name
    own = f"SELECT s.id FROM {_alive(cloud, 'cinder-volume')} AND s.host LIKE '{name}@%'"
    # Deletions resume after a restart.
    queries = [
        f"SELECT '{kind}', r.id, r.status FROM cinder.workers w JOIN cinder.{kind}s r ON r.id = w.resource_id"
        f" WHERE w.deleted = 0 AND r.deleted = 0 AND r.status IN ('creating', 'downloading')"
        f" AND w.service_id IN ({own})"
        for kind in ("volume", "snapshot")
    ]
    active = recent("r.updated_at", _UNOWNED_S)
    if "glance" in cloud.services:
        saving = f"SELECT owner FROM glance.images WHERE status = 'saving' AND {recent('updated_at', _BACKUP_S)}"
        active += f" OR r.status = 'uploading' AND r.project_id IN ({saving})"
    queries.append(
        f"SELECT 'volume', r.id, r.status FROM cinder.volumes r WHERE r.deleted = 0 AND ({active})"
        " AND r.status IN ('uploading', 'downloading', 'retyping', 'extending', 'reverting')"
        " AND r.id NOT IN (SELECT resource_id FROM cinder.workers WHERE deleted = 0 AND service_id IS NOT NULL)"
    )
    unit, jobs = "cinder-volume.service", "volume operations"
    wait = long_jobs.wait(cloud, host, unit, jobs, " UNION ".join(queries))
    return long_jobs.disruption(cloud, "cinder", unit, jobs, wait)


def backups(cloud: Cloud, host: Host, reason: str) -> Disruption:
    """Disables the daemon with `reason` if another can take new jobs. One with another reason is left as it is."""
    name, alive = managed.host_name(cloud, "cinder", host), _alive(cloud, "cinder-backup")
    query = (
        "SELECT 'backup', id, status FROM cinder.backups WHERE deleted = 0"
        # A restart resumes a deletion, unless the backup is encrypted.
        " AND (status IN ('creating', 'restoring') OR status = 'deleting' AND encryption_key_id IS NOT NULL)"
        f" AND host = '{name}' AND host IN (SELECT s.host FROM {alive})"
    )

    def change(verb: str, values: str, condition: str) -> Step:
        rows = f"deleted = 0 AND `binary` = 'cinder-backup' AND host = '{name}' AND {condition}"
        return Step(
            name=f"{verb} cinder-backup on {host.name}",
            host=long_jobs.database_host(cloud, host),
            done=database.sql(f"it to be {verb}d", f"SELECT count(*) FROM cinder.services WHERE {rows}", "0"),
            run=database.write(f"UPDATE cinder.services SET {values} WHERE {rows}"),
            # A daemon must not stay disabled unnoticed.
            advisory=verb == "disable",
        )

    others = f"SELECT n FROM (SELECT count(*) n FROM {alive} AND NOT s.disabled AND s.host <> '{name}') peers"
    disable = change("disable", f"disabled = 1, disabled_reason = '{reason}'", f"NOT disabled AND ({others}) > 0")
    enable = change("enable", "disabled = 0, disabled_reason = NULL", f"disabled_reason = '{reason}'")
    unit, jobs = "cinder-backup.service", "volume backups and restores"
    wait = long_jobs.wait(cloud, host, unit, jobs, query, _BACKUP_S)
    return long_jobs.disruption(cloud, "cinder", unit, jobs, disable, wait, after=enable)


def _alive(cloud: Cloud, binary: str) -> str:
    heartbeat = recent("s.updated_at", cloud.timers.service_down)
    return f"cinder.services s WHERE s.deleted = 0 AND s.`binary` = '{binary}' AND {heartbeat}"
