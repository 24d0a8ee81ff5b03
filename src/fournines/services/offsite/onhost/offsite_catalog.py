"""What a recovery point must hold, whose it is, and what a copy of it needs. Reads OpenStack's databases.

An item has: kind, id, project, name (the customer's), pool, image, and `about`. It may have:

    parts       the IDs of the snapshots or backups that its image must have as RBD snapshots
    optional    its image need not exist
    guests      [ID, host] of each guest that writes to it
"""

import json
import re
from collections import defaultdict
from collections.abc import Collection, Iterator, Sequence
from typing import Any

from fournines.commands import capture
from fournines.services.offsite.onhost.offsite_plan import Item
from fournines.services.offsite.onhost.offsite_restic import OffsiteError

_UUID_LENGTH = 36
_WITH_DISKS = (
    "i.deleted = 0 AND i.host IS NOT NULL AND i.launched_at IS NOT NULL AND i.vm_state <> 'shelved_offloaded'"
    " AND COALESCE(i.task_state, '') NOT IN ('deleting', 'shelving_offloading')"
)
_DISKS_IN_MAKING = ("spawning", "rebuilding", "rebuild_block_device_mapping", "rebuild_spawning")
_LOCATION = re.compile(r"rbd://[^/]+/([^/]+)/([^/]+)/[^/]+")


def rows(columns: str, source: str, server: "Sequence[str]" = ()) -> "list[list[Any]]":
    options = ("-N", "-B", "--raw", "--default-character-set=utf8mb4")
    done = capture("mariadb", *server, *options, stdin=f"SELECT JSON_ARRAY({columns}) FROM {source}", encoding="utf-8")
    if done.returncode:
        raise OffsiteError(f"cannot read the database: {done.stderr.strip().splitlines()[-1]}")
    return [json.loads(line) for line in done.stdout.split("\n")[:-1]]


def _properties(columns: str, table: str, server: "Sequence[str]" = ()) -> "dict[str, dict[str, str]]":
    found = defaultdict[str, dict[str, str]](dict)
    for owner, key, value in rows(columns, f"{table} WHERE deleted = 0", server):
        found[owner][key] = value or ""
    return found


def _grouped(columns: str, source: str, server: "Sequence[str]" = ()) -> "dict[str, list[Any]]":
    """First column -> the values of the second."""
    found = defaultdict[str, list[Any]](list)
    for key, value in rows(columns, source, server):
        found[key].append(value)
    return found


def databases() -> "set[str]":
    return {name for (name,) in rows("schema_name", "information_schema.schemata")}


def projects() -> "dict[str, str]":
    """ID -> name."""
    return {row[0]: row[1] for row in rows("id, name", "keystone.project WHERE NOT is_domain")}


def secrets() -> "set[str]":
    return {key for (key,) in rows("id", "barbican.secrets WHERE NOT deleted")}


def volumes(backends: "dict[str, str]") -> "Iterator[Item]":
    """`pool` is None on a backend outside the cloud's Ceph. An encrypted volume's key stays wrapped by Barbican."""
    metadata = _properties("volume_id, `key`, value", "cinder.volume_metadata")
    image_metadata = _properties("volume_id, `key`, value", "cinder.volume_glance_metadata")
    snapshots = _grouped(
        "volume_id, id", "cinder.snapshots WHERE deleted = 0 AND status IN ('available', 'backing-up')"
    )
    backend = "SUBSTRING_INDEX(SUBSTRING_INDEX(v.host, '#', 1), '@', -1)"
    # Its creation failed, its owner wants it gone, or it is the target of a migration.
    optional = (
        "v.launched_at IS NULL OR v.status = 'error_deleting' OR COALESCE(v.migration_status, '') LIKE 'target:%'"
    )
    found = rows(
        f"v.id, v.project_id, v.display_name, {backend}, COALESCE(v._name_id, v.id), v.size, t.name,"
        f" v.display_description, v.bootable, {optional}, v.encryption_key_id",
        "cinder.volumes v LEFT JOIN cinder.volume_types t ON t.id = v.volume_type_id WHERE v.deleted = 0"
        " AND v.host IS NOT NULL AND v.status NOT IN ('creating', 'downloading', 'deleting')",
    )
    source = "barbican.encrypted_data WHERE NOT deleted"
    wrapped = rows("secret_id, kek_id, cypher_text, kek_meta_extended", source) if any(it[-1] for it in found) else []
    keys = {row[0]: row[1:] for row in wrapped}
    for key, project, name, host, name_id, size, kind, description, bootable, may_lack, secret in found:
        about = {"size": size, "type": kind, "description": description, "bootable": bool(bootable)}
        about |= {"metadata": metadata[key], "image_metadata": image_metadata[key]}
        about |= {"encrypted": bool(secret), "key": keys.get(secret)}
        item = _item("volume", key, project, name, backends.get(host), f"volume-{name_id}", about)
        yield item | {"parts": snapshots[key], "optional": bool(may_lack)}


def volume_backups() -> "Iterator[Item]":
    """An image has a full backup and its increments, each as a snapshot. A backup of a volume's snapshot, or of a
    volume that cinder-backup did not read as RBD, is the image itself."""
    base = "JSON_VALUE(service_metadata, '$.base')"
    source = "cinder.backups WHERE deleted = 0 AND status IN ('available', 'restoring') ORDER BY created_at"
    found: dict[str, Item] = {}
    columns = f"id, project_id, display_name, container, volume_id, snapshot_id, {base}"
    for key, project, name, container, volume, snapshot, shared in rows(columns, source):
        image = shared or f"volume-{volume}.backup.{'base' if snapshot else key}"
        pool = "backups" if container == "backups" else None
        item = _item("volume backup", key, project, name, pool, image, {"backups": []}) | {"parts": list[str]()}
        item = found.setdefault(image, item)
        item["about"]["backups"].append(key)
        if shared:
            item["parts"].append(key)
    return iter(found.values())


def attachments(server: "Sequence[str]" = ()) -> "list[list[str]]":
    """[volume, guest, host], in one cell."""
    source = "nova.block_device_mapping m JOIN nova.instances i ON i.uuid = m.instance_uuid"
    return rows("m.volume_id, i.uuid, i.host", f"{source} WHERE m.deleted = 0 AND {_WITH_DISKS}", server)


def disks(names: "Collection[str]", server: "Sequence[str]" = ()) -> "Iterator[Item]":
    """Of one cell's guests. `names`: the pool's images, for swap disks and config drives, which Nova recreates."""
    system = _properties("instance_uuid, `key`, value", "nova.instance_system_metadata", server)
    mappings = "nova.block_device_mapping WHERE deleted = 0"
    boot_volumes = _grouped(
        "instance_uuid, id", f"{mappings} AND destination_type = 'volume' AND boot_index = 0", server
    )
    blank = "destination_type = 'local' AND source_type = 'blank' AND COALESCE(guest_format, '') <> 'swap'"
    ephemeral = _grouped("instance_uuid, id", f"{mappings} AND {blank}", server)
    present = defaultdict[str, set[str]](set)
    for image in names:
        disk = image[_UUID_LENGTH + 1 :]
        if disk.startswith("disk") and not disk.endswith((".rescue", ".restoring")):
            present[image[:_UUID_LENGTH]].add(disk)
    guests = rows("uuid, project_id, display_name, host, task_state", f"nova.instances i WHERE {_WITH_DISKS}", server)
    for key, project, title, host, task in guests:
        required = {f"disk.eph{number}" for number in range(len(ephemeral[key]))}
        if not boot_volumes[key]:
            required.add("disk")
        wanted = ("image_hw_", "image_os_")
        own = {name.removeprefix("image_"): it for name, it in system[key].items() if name.startswith(wanted)}
        for disk in sorted(required | present[key]):
            item = _item("disk", key, project, title, "vms", f"{key}_{disk}", {"disk": disk, "image_metadata": own})
            writers = [] if disk in ("disk.config", "disk.swap") else [[key, host]]
            yield item | {"optional": disk not in required or task in _DISKS_IN_MAKING, "guests": writers}


def images() -> "Iterator[Item]":
    properties = _properties("image_id, name, value", "glance.image_properties")
    locations = _grouped("image_id, value", "glance.image_locations WHERE deleted = 0")
    fields = ("disk_format", "container_format", "min_disk", "min_ram")
    source = "glance.images WHERE deleted = 0 AND status IN ('active', 'deactivated')"
    for key, project, name, *values in rows(f"id, owner, name, {', '.join(fields)}", source):
        about = dict(zip(fields, values, strict=True)) | {"properties": properties[key]}
        in_pool = [found[2] for found in map(_LOCATION.fullmatch, locations[key]) if found and found[1] == "images"]
        pool = None if locations[key] and not in_pool else "images"
        yield _item("image", key, project, name, pool, next(iter(in_pool), key), about)


def _item(kind: str, key: str, project: str, name: str, pool: "str | None", image: str, about: object) -> Item:
    return {
        "kind": kind,
        "id": key,
        "project": project,
        "name": name or "",
        "pool": pool,
        "image": image,
        "about": about,
    }
