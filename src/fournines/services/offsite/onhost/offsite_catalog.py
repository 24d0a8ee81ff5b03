"""Which RBD images hold customers' data, whose they are, and what a copy of each needs. Reads OpenStack's databases.

An item has: kind, id, project, name (the customer's), pool, image, and `about`.
"""

import json
from collections import defaultdict
from collections.abc import Collection, Iterator, Sequence
from typing import Any

from fournines.commands import capture
from fournines.services.offsite.onhost.offsite_repository import OffsiteError

Item = dict[str, Any]
_UUID_LENGTH = 36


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


def databases() -> "set[str]":
    return {name for (name,) in rows("schema_name", "information_schema.schemata")}


def projects() -> "dict[str, str]":
    """ID -> name."""
    return {row[0]: row[1] for row in rows("id, name", "keystone.project WHERE NOT is_domain")}


def volumes(backends: "dict[str, str]") -> "Iterator[Item]":
    """`pool` is None on a backend outside the cloud's Ceph. An encrypted volume's key stays wrapped by Barbican."""
    metadata = _properties("volume_id, `key`, value", "cinder.volume_metadata")
    image_metadata = _properties("volume_id, `key`, value", "cinder.volume_glance_metadata")
    backend = "SUBSTRING_INDEX(SUBSTRING_INDEX(v.host, '#', 1), '@', -1)"
    found = rows(
        f"v.id, v.project_id, v.display_name, {backend}, COALESCE(v._name_id, v.id), v.size, t.name,"
        " v.display_description, v.bootable, v.encryption_key_id",
        "cinder.volumes v JOIN cinder.volume_types t ON t.id = v.volume_type_id WHERE v.deleted = 0"
        " AND v.host IS NOT NULL AND v.status NOT IN ('creating', 'downloading', 'deleting')",
    )
    source = "barbican.encrypted_data WHERE NOT deleted"
    wrapped = rows("secret_id, kek_id, cypher_text, kek_meta_extended", source) if any(it[-1] for it in found) else []
    keys = {row[0]: row[1:] for row in wrapped}
    for key, project, name, host, name_id, size, kind, description, bootable, secret in found:
        about = {"size": size, "type": kind, "description": description, "bootable": bool(bootable)}
        about |= {"metadata": metadata[key], "image_metadata": image_metadata[key]}
        about |= {"encrypted": bool(secret), "key": keys.get(secret)}
        yield _item("volume", key, project, name, backends.get(host), f"volume-{name_id}", about)


def volume_backups() -> "Iterator[Item]":
    """An image has a full backup and its increments."""
    base = "COALESCE(JSON_VALUE(service_metadata, '$.base'), CONCAT('volume-', volume_id, '.backup.', id))"
    source = "cinder.backups WHERE deleted = 0 AND status IN ('available', 'restoring') AND container = 'backups'"
    found: dict[str, Item] = {}
    for key, project, name, image in rows(f"id, project_id, display_name, {base}", f"{source} ORDER BY created_at"):
        item = found.setdefault(image, _item("volume backup", key, project, name, "backups", image, {"backups": []}))
        item["about"]["backups"].append(key)
    return iter(found.values())


def disks(names: "Collection[str]", server: "Sequence[str]" = ()) -> "Iterator[Item]":
    """Of one cell's guests: root, ephemeral and swap disks, and config drives. `names`: the images of the pool."""
    source = "nova.instances WHERE deleted = 0 AND host IS NOT NULL AND launched_at IS NOT NULL"
    guests = {row[0]: row[1:] for row in rows("uuid, project_id, display_name", source, server)}
    system = _properties("instance_uuid, `key`, value", "nova.instance_system_metadata", server)
    for image in sorted(names):
        key, disk = image[:_UUID_LENGTH], image[_UUID_LENGTH + 1 :]
        if key in guests and disk.startswith("disk") and not disk.endswith((".rescue", ".restoring")):
            wanted = ("image_hw_", "image_os_")
            own = {name.removeprefix("image_"): it for name, it in system[key].items() if name.startswith(wanted)}
            project, title = guests[key]
            yield _item("disk", key, project, title, "vms", image, {"disk": disk, "image_metadata": own})


def images() -> "Iterator[Item]":
    properties = _properties("image_id, name, value", "glance.image_properties")
    fields = ("disk_format", "container_format", "min_disk", "min_ram")
    source = "glance.images WHERE deleted = 0 AND status IN ('active', 'deactivated')"
    for key, project, name, *values in rows(f"id, owner, name, {', '.join(fields)}", source):
        about = dict(zip(fields, values, strict=True)) | {"properties": properties[key]}
        yield _item("image", key, project, name, "images", key, about)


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
