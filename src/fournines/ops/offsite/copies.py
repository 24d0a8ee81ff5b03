"""Restores volumes, guests' disks and images into a running cloud, each as a new resource of one project.

A copy is marked with its origin and then as complete, so a repeated run continues it instead of making a second one.
"""

from __future__ import annotations

import contextlib
import secrets
from collections.abc import Generator, Iterable
from dataclasses import dataclass, replace
from typing import Any

from fournines.clients.tempest.api import Api, StatusError
from fournines.clients.verify.client import TripError
from fournines.ops.maintain.site import Site
from fournines.ops.offsite.job import Item, Job, Manifest, Subject
from fournines.ops.restore import sql
from fournines.ops.restore.sql import literal
from fournines.ops.restore.volumes import gigabytes
from fournines.services.openstack import cinder_backends
from fournines.services.openstack.common import database
from fournines.services.tls import api_authority_file

ORIGIN, COMPLETE = "restored_from", "restore_complete"
"""Keys of a copy's metadata."""
_STAGE = "restore"
_CREATION_S = 1800
_RESERVED = ("os_glance", "cinder_encryption_key", ORIGIN)
"""Prefixes of image properties that belong to the original."""


def _exists(admin: Api, service: str, path: str) -> bool:
    try:
        admin.call("GET", service, path)
    except StatusError as error:
        if error.status != 404:
            raise
        return False
    return True


def is_lost(admin: Api, item: Subject) -> bool:
    """Buckets count as lost, since only their missing objects are restored. Raises one of `failures()`."""
    paths = {
        "volume": ("cinder", "volumes"),
        "volume backup": ("cinder", "backups"),
        "disk": ("nova", "servers"),
        "image": ("glance", "images"),
    }
    if item.kind not in paths:
        return item.kind == "bucket"
    service, collection = paths[item.kind]
    return not _exists(admin, service, f"/{collection}/{item.id}")


def is_copyable(item: Item) -> bool:
    """Not swap disks, config drives or Cinder's backups."""
    return (
        item.kind in ("volume", "image", "bucket")
        or item.about.get("disk", "").startswith("disk.eph")
        or item.about.get("disk") == "disk"
    )


@contextlib.contextmanager
def member_of(admin: Api, project: str) -> Generator[Api]:
    """A temporary user, so that the copies belong to the project and count against its quotas."""
    name, password = f"nines-restore-{admin.cloud.name}", secrets.token_urlsafe(32) + "aA1!"
    for left in admin.all("keystone", f"/users?domain_id=default&name={name}", "users"):
        admin.call("DELETE", "keystone", f"/users/{left['id']}")
    options = {"ignore_change_password_upon_first_use": True}
    fields = {"name": name, "domain_id": "default", "password": password, "options": options}
    user = admin.call("POST", "keystone", "/users", {"user": fields})["user"]["id"]
    try:
        admin.grant(project, user, "member")
        yield replace(admin, project=project, token=admin.login(user, password, project))
    finally:
        admin.call("DELETE", "keystone", f"/users/{user}")


@dataclass(frozen=True, slots=True)
class Copies:
    """Its methods return the copy's ID, and raise NinesError or one of `failures()`."""

    job: Job
    manifest: Manifest
    admin: Api
    project: str

    @property
    def _site(self) -> Site:
        return self.job.site

    def make(self, at: int) -> str:
        """`at`: the position of a volume, disk or image in the manifest."""
        item = self.manifest.items[at]
        origin = f"{item.image} {self.manifest.name.removesuffix('.tar.age')}"
        return self._image(at, item, origin) if item.kind == "image" else self._volume(at, item, origin)

    def _transfer(self, verb: str, at: int, **more: str) -> None:
        if error := self.job.on_items(verb, self.manifest.name, [at], **more)[at].get("error"):
            raise TripError(error)

    def _volume(self, at: int, item: Item, origin: str) -> str:
        admin, about = self.admin, item.about
        listing = admin.all("cinder", f"/volumes/detail?all_tenants=1&project_id={self.project}", "volumes")
        volume = next((each for each in listing if each["metadata"].get(ORIGIN) == origin), None)
        if volume and COMPLETE in volume["metadata"]:
            return volume["id"]
        volume = self._created((volume or self._create_volume(item, origin))["id"])
        key, path = volume["id"], f"/volumes/{volume['id']}"
        if volume["encrypted"] != about.get("encrypted", False):
            admin.call("DELETE", "cinder", path)
            raise TripError(f"the volume type {volume['volume_type']} and the original differ in their encryption")
        backend = volume["os-vol-host-attr:host"].partition("@")[2].partition("#")[0]
        if (target := cinder_backends.in_own_ceph(self._site.cloud).get(backend)) is None:
            admin.call("DELETE", "cinder", path)
            raise TripError(f"Cinder placed the new volume on {backend}, which is not in the cloud's Ceph")
        self._reserve(key)
        self._transfer("fill", at, pool=target.pool, image=f"volume-{key}")
        if volume["encrypted"]:
            self._replace_key(key, about["key"])
        actions: list[dict[str, Any]] = [{"os-reset_status": {"status": "available"}}]
        if about.get("bootable") or about.get("disk") == "disk":
            actions.append({"os-set_bootable": {"bootable": True}})
        if about["image_metadata"]:
            actions.append({"os-set_image_metadata": {"metadata": about["image_metadata"]}})
        for action in actions:
            admin.call("POST", "cinder", f"{path}/action", action)
        admin.call("POST", "cinder", f"{path}/metadata", {"metadata": {COMPLETE: "true"}})
        return key

    def _create_volume(self, item: Item, origin: str) -> Any:
        about = item.about
        fields = {
            "name": (f"{item.name} ({about['disk']})" if item.kind == "disk" else item.name)[:255],
            "size": _size(item),
            "description": about.get("description"),
            "volume_type": about.get("type"),
            "metadata": {key: it for key, it in about.get("metadata", {}).items() if key != COMPLETE}
            | {ORIGIN: origin},
        }
        with member_of(self.admin, self.project) as member:
            created = member.call("POST", "cinder", "/volumes", {"volume": fields})["volume"]
            # Cinder fetches an encrypted volume's key with the member's token.
            return self._created(created["id"])

    def _created(self, key: str) -> Any:
        def show() -> Any:
            return self.admin.call("GET", "cinder", f"/volumes/{key}")["volume"]

        def left() -> str:
            return f"the volume {key}" * (show()["status"] == "creating")

        self._site.wait(_STAGE, _CREATION_S, left, "see Cinder's logs, then run it again")
        if (volume := show())["status"] == "error":
            self.admin.call("DELETE", "cinder", f"/volumes/{key}")
            raise TripError(f"Cinder failed to create the volume {key}: see its logs")
        return volume

    def _sql(self, statements: Iterable[str]) -> list[list[str]]:
        return sql.select(self._site, database.hosts(self._site.cloud)[0].name, ";\n".join(statements))

    def _reserve(self, key: str) -> None:
        """In `maintenance` nobody can attach it. The API cannot make that conditional on its being unused."""
        own = f"WHERE id = {literal(key)}"
        update = f"UPDATE cinder.volumes SET status = 'maintenance' {own} AND status = 'available'"
        if (status := self._sql((update, f"SELECT status FROM cinder.volumes {own}"))[0][0]) != "maintenance":
            raise TripError(f"its unfinished copy {key} is {status}: delete that, then run it again")

    def _replace_key(self, volume: str, wrapped: list[str | None] | None) -> None:
        """The volume's new Barbican secret gets the old key, which never leaves Barbican's wrapping."""
        kek, text, meta = (literal(each) if each else "NULL" for each in wrapped or (None,) * 3)
        if not self._sql([f"SELECT id FROM barbican.kek_data WHERE id = {kek}"]):
            raise TripError("Barbican no longer has the project key that wraps the volume's key")
        secret = f"(SELECT encryption_key_id FROM cinder.volumes WHERE id = {literal(volume)})"
        values = f"kek_id = {kek}, cypher_text = {text}, kek_meta_extended = {meta}"
        self._sql([f"UPDATE barbican.encrypted_data SET {values} WHERE secret_id = {secret}"])

    def _image(self, at: int, item: Item, origin: str) -> str:
        admin, cloud = self.admin, self._site.cloud
        if "cinder_encryption_key_id" in item.about["properties"]:
            raise TripError("it is encrypted, and its key was deleted with it")
        for each in admin.all("glance", f"/images?owner={self.project}&visibility=all", "images"):
            if each.get(ORIGIN) == origin:
                if each["status"] in ("active", "deactivated"):
                    return each["id"]
                admin.call("DELETE", "glance", f"/images/{each['id']}")
        properties = {key: it for key, it in item.about["properties"].items() if not key.startswith(_RESERVED)}
        fields = properties | {key: it for key, it in item.about.items() if key != "properties"}
        fields |= {"name": item.name, "owner": self.project, "visibility": "private", ORIGIN: origin}
        key = admin.call("POST", "glance", "/images", fields)["id"]
        url = f"{admin.origin('glance')}/v2/images/{key}/file"
        self._transfer("upload", at, url=url, token=admin.session.get_token(), authority=api_authority_file(cloud))
        return key


def _size(item: Item) -> int:
    """Cinder's size must never be below the image's, or an extension would truncate it."""
    return max(item.about.get("size", 1), gigabytes(item.bytes, item.about.get("encrypted", False)))
