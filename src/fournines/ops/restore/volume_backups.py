"""Makes Cinder's restored backups agree with the pool that holds them.

Cinder 26 stores a backup of volume V in one of three ways:

- Of an RBD volume: as the snapshot `backup.ID.snap.TIME` of `volume-V.backup.FIRST`. FIRST is the full backup that
  began the chain, and may be deleted before its increments.
- Of another volume: as the image `volume-V.backup.ID`.
- Of a snapshot: as the image `volume-V.backup.base`. A second one fails while that exists.

When Cinder deletes a backup whose image it cannot find, it erases `volume-V.backup.base` instead.
"""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from dataclasses import dataclass

from fournines.ops.maintain.site import Site
from fournines.ops.restore import rbd
from fournines.ops.restore.sql import Repair, literal, rows
from fournines.services.ceph.cluster import pool_name

_COMPLETE = ("available", "restoring")


@dataclass(frozen=True, slots=True)
class Backup:
    id: str
    status: str
    volume: str
    snapshot: str | None = None
    """The Cinder snapshot that it was made from."""

    @property
    def base(self) -> str:
        return f"volume-{self.volume}.backup.base"


def read(site: Site) -> list[Backup]:
    """Raises HostError."""
    pool = literal(pool_name(site.cloud, "backups"))
    source = f"cinder.backups WHERE deleted = 0 AND service LIKE '%ceph%' AND container = {pool}"
    return [Backup(*row) for row in rows(site, "id, status, volume_id, snapshot_id", source)]


def stored(known: Sequence[Backup], pool: rbd.Pool) -> dict[str, str]:
    """Backup -> its image. An unknown backup of a snapshot has no ID in Ceph, so its image's name stands in. Pure."""
    found = {each.id: each.base for each in known if each.snapshot and each.base in pool}
    claimed = {*found.values()}
    for name, image in pool.items():
        own = [*(rbd.ids(image.snapshots, r"backup\.", r"\.snap\..*") or rbd.ids([name], r"volume-.*\.backup\."))]
        if not own and name.endswith(".backup.base") and name not in claimed:
            own = [name]
        found |= dict.fromkeys(own, name)
    return found


def repairs(known: Sequence[Backup], pool: rbd.Pool, since: float) -> Iterator[Repair]:
    """`since`: the time of the databases' backup. Pure.

    Restoring a backup whose RBD snapshot is gone would fill a volume with another backup's data. A starting
    cinder-backup resumes deletions.
    """
    actual = stored(known, pool)
    for each in known:
        if each.id in actual:
            if each.status in ("creating", "deleting"):
                yield _fail(each, f"it was {each.status}, and may be incomplete")
            elif each.snapshot and each.status in _COMPLETE and pool[actual[each.id]].created > since:
                detail = f"may hold a later snapshot: its image {each.base} is newer than the databases"
                yield Repair("backup", each.id, detail, needs_operator=True)
        elif each.base in pool and each.status in (*_COMPLETE, "creating", "deleting"):
            why = f"it is not in Ceph. Deleting it would erase {each.base}, the backup of a snapshot"
            yield _fail(each, why, needs_operator=True)
        elif each.status in _COMPLETE:
            yield _fail(each, "it is not in Ceph")


def _fail(backup: Backup, why: str, *, needs_operator: bool = False) -> Repair:
    statement = f"UPDATE cinder.backups SET status = 'error' WHERE id = {literal(backup.id)}"
    return Repair("backup", backup.id, f"is set to error: {why}", (statement,), needs_operator=needs_operator)
