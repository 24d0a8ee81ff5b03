"""Makes Cinder's restored volumes, snapshots and backups agree with Ceph and libvirt."""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Collection, Iterable, Iterator, Mapping
from dataclasses import dataclass

from fournines.ops.maintain.site import Site
from fournines.ops.restore import rbd, volume_backups
from fournines.ops.restore.guests import Domain
from fournines.ops.restore.sql import Repair, literal, lock_guest, rows

MAINTENANCE = "maintenance"
"""In this status Cinder refuses to attach, extend, revert or delete a volume. Only an admin can reset it."""
_INTACT = ("available", "in-use", "reserved", "attaching", "detaching", "extending", "backing-up", "uploading")
_WRITING = ("creating", "downloading", "restoring-backup", "reverting", "retyping", "deleting")


@dataclass(frozen=True, slots=True)
class Volume:
    id: str
    name_id: str
    backend: str | None
    size: int
    """GiB."""
    status: str
    encrypted: bool = False

    def image(self, ceph: rbd.Inventory) -> rbd.Image | None:
        return (ceph.volumes.get(self.backend or "") or {}).get(f"volume-{self.name_id}")

    def in_any_pool(self, ceph: rbd.Inventory) -> bool:
        names = (f"volume-{self.name_id}", f"volume-{self.id}")
        return any(name in pool for pool in ceph.volumes.values() if pool for name in names)

    def gone(self, ceph: rbd.Inventory) -> bool:
        """False if that is unknown."""
        return ceph.volumes.get(self.backend or "") is not None and not self.in_any_pool(ceph)


@dataclass(frozen=True, slots=True)
class Decision:
    size: int
    status: str
    hazard: str = ""
    """Why its owner must not change it."""


def read(site: Site) -> list[Volume]:
    backend = "SUBSTRING_INDEX(SUBSTRING_INDEX(host, '#', 1), '@', -1)"
    columns = f"id, COALESCE(_name_id, id), {backend}, size, status, encryption_key_id IS NOT NULL"
    return [Volume(*row) for row in rows(site, columns, "cinder.volumes WHERE deleted = 0")]


def gigabytes(size: int, encrypted: bool) -> int:
    """Cinder's size for an image. A new encrypted one is longer by its LUKS header, and an extended one is not."""
    return size // rbd.GIB if encrypted else -(-size // rbd.GIB)


def decide(volume: Volume, ceph: rbd.Inventory, attachments: Mapping[str, str], users: Collection[str]) -> Decision:
    """`attachments`: guest -> status, in Cinder. `users`: the guests that have the volume in libvirt. Pure.

    Invariants:
    - The size never falls, and no extension that Cinder accepts is shorter than the image, which RBD would truncate.
    - A volume that survived is in no status from which a starting cinder-volume deletes or fails it.
    - One with a user that Cinder does not know has a hazard.
    - One with a hazard is in maintenance. If guests have it attached, which that status would keep from being
      evacuated, the caller locks them instead.
    """
    image, status = volume.image(ceph), volume.status
    if ceph.volumes.get(volume.backend or "", {}) is None:
        return Decision(volume.size, MAINTENANCE, "its backend could not be read, so its size may be too small")
    size = max(volume.size, gigabytes(image.size, volume.encrypted)) if image else volume.size
    hazard = ""
    if unknown := sorted({*users} - {*attachments}):
        hazard = f"guest {unknown[0]} uses it without an attachment"
    elif image and image.watched and not attachments:
        hazard = "a Ceph client has it open without an attachment"
    elif not image and (volume.in_any_pool(ceph) or (users and volume.gone(ceph))):
        hazard = "its image has another pool or name than Cinder expects"
    elif status in _WRITING:
        hazard = "" if users or volume.gone(ceph) else f"it was {status} during the backup, and may be incomplete"
    elif image and image.created > ceph.since and (volume.encrypted or image.luks):
        hazard = "its image was replaced, and may have another encryption key"
    if hazard and not (users and any(attachments)):
        status = MAINTENANCE
    elif status in _INTACT or (status in _WRITING and users):
        in_use = "attached" in attachments.values() or status == "in-use"
        status = "available" if not attachments else "in-use" if in_use else "reserved"
    return Decision(size, status, hazard)


def repairs(site: Site, ceph: rbd.Inventory, domains: Iterable[Domain]) -> Iterator[Repair]:
    """Raises HostError."""
    attachments, users = defaultdict[str, dict[str, str]](dict), defaultdict[str, set[str]](set)
    source = "cinder.volume_attachment WHERE deleted = 0 ORDER BY attach_status = 'attached'"
    for key, guest, status in rows(site, "volume_id, instance_uuid, attach_status", source):
        attachments[key][guest or ""] = status
    for domain in domains:
        for key in domain.volumes:
            users[key].add(domain.id)
    snapshots = defaultdict[str, dict[str, str]](dict)
    for key, snapshot, status in rows(site, "volume_id, id, IF(deleted, 'deleted', status)", "cinder.snapshots"):
        snapshots[key][snapshot] = status
    volumes = read(site)
    for volume in volumes:
        own = attachments[volume.id]
        yield from _volume_repairs(volume, decide(volume, ceph, own, users[volume.id]), own)
        if (image := volume.image(ceph)) or volume.gone(ceph):
            yield from snapshot_repairs(volume, image or rbd.Image(0), snapshots[volume.id])
    for backend in sorted({each.backend for each in volumes if each.backend} - {*ceph.volumes}):
        detail = "is not RBD: compare the sizes and snapshots of its volumes with the storage"
        yield Repair("backend", backend, detail, needs_operator=True)
    if ceph.backups is not None:
        yield from volume_backups.repairs(volume_backups.read(site), ceph.backups, ceph.since)


def _volume_repairs(volume: Volume, wanted: Decision, attachments: Mapping[str, str]) -> Iterator[Repair]:
    if wanted.size != volume.size:
        sql = (
            _update("volumes", volume.id, f"size = {wanted.size}"),
            _charge(volume, "gigabytes", wanted.size - volume.size),
        )
        yield Repair("volume", volume.id, f"has {wanted.size} GiB, not {volume.size}", sql)
    attached = "attached" if "attached" in attachments.values() else "detached"
    sql = (_update("volumes", volume.id, f"status = {literal(wanted.status)}, attach_status = '{attached}'"),)
    if wanted.hazard:
        reason = f"volume {volume.id}: {wanted.hazard}"
        locks = [each for guest in attachments if guest for each in lock_guest(guest, reason)]
        detail = f"is set to {wanted.status}{', and its guests are locked' if locks else ''}: {wanted.hazard}"
        yield Repair("volume", volume.id, detail, sql, locks, needs_operator=True)
    elif wanted.status != volume.status:
        yield Repair("volume", volume.id, f"is {wanted.status}, not {volume.status}", sql)


def snapshot_repairs(volume: Volume, image: rbd.Image, known: Mapping[str, str]) -> Iterator[Repair]:
    """`known`: snapshot -> status. Pure.

    Newer snapshots get rows. Otherwise Cinder would delete the volume and its key from under them, and would revert to
    an older one as the latest.
    """
    actual = rbd.ids(image.snapshots, "snapshot-")
    for key in sorted(actual.keys() - known.keys()):
        length, created = image.snapshots[actual[key]]
        size = gigabytes(length, volume.encrypted)
        inherited = "user_id, project_id, volume_type_id, encryption_key_id, use_quota"
        insert = (
            "INSERT INTO cinder.snapshots (id, created_at, deleted, status, progress, volume_size, display_name,"
            f" volume_id, {inherited}) SELECT '{key}', '1970-01-01' + INTERVAL {created} SECOND, 0, 'available',"
            f" '100%', {size}, 'recovered', id, {inherited} FROM cinder.volumes WHERE id = {literal(volume.id)}"
        )
        sql = (insert, _charge(volume, "snapshots", 1), _charge(volume, "gigabytes", size))
        yield Repair("snapshot", key, f"of volume {volume.id} is recovered from Ceph", sql)
    for key, status in known.items():
        if key in actual and status in ("creating", "deleting", "backing-up", "restoring"):
            yield _set_status("snapshot", key, "available", f"it was {status}, and is in Ceph")
        elif key not in actual and status not in ("error", "deleted"):
            yield _set_status("snapshot", key, "error", "it is not in Ceph")


def _set_status(kind: str, key: str, status: str, why: str) -> Repair:
    return Repair(kind, key, f"is set to {status}: {why}", (_update(f"{kind}s", key, f"status = '{status}'"),))


def _update(table: str, key: str, values: str) -> str:
    return f"UPDATE cinder.{table} SET {values} WHERE id = {literal(key)}"


def _charge(volume: Volume, resource: str, amount: int) -> str:
    """Raises the project's usage, in total and for the volume's type. Cinder computes a missing row itself."""
    return (
        "UPDATE cinder.quota_usages q JOIN cinder.volumes v ON v.project_id = q.project_id"
        f" JOIN cinder.volume_types t ON t.id = v.volume_type_id SET q.in_use = q.in_use + {amount}"
        f" WHERE v.id = {literal(volume.id)} AND v.use_quota AND q.deleted = 0"
        f" AND q.resource IN ('{resource}', CONCAT('{resource}_', t.name))"
    )
