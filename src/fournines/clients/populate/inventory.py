"""Reads everything that the population's projects own: from the APIs, from Ceph and from libvirt."""

from __future__ import annotations

import hashlib
from collections.abc import Callable, Iterator
from datetime import UTC, datetime
from functools import partial
from typing import Any
from urllib.parse import quote

from fournines.clients.populate import domains, layout
from fournines.clients.populate.access import Access, RbdImage
from fournines.clients.populate.compare import Inventory, Unreadable
from fournines.clients.tempest.api import Api
from fournines.clients.verify.client import failures
from fournines.errors import NinesError, one_line
from fournines.events import Event, Observer
from fournines.parallel import parallel
from fournines.services.ceph import cluster as ceph
from fournines.services.openstack.nova.options import NovaComputeOptions

_Rows = Iterator[tuple[str, dict[str, Any]]]
"""(name, fields). The field `rbd` is replaced with that image's size and checksum."""


def read(access: Access, observer: Observer) -> Inventory:
    """What cannot be read is `Unreadable` in the result."""
    return _Reader(access).all(observer)


def _attempt(read: Callable[[], Any]) -> Any:
    try:
        return read()
    except (*failures(), NinesError) as error:
        return Unreadable(one_line(error))


def _pick(item: dict[str, Any], fields: str) -> dict[str, Any]:
    return {name.rpartition(":")[2]: item.get(name) for name in ("id", *fields.split())}


def _download(api: Api, service: str, path: str) -> Any:
    return _attempt(lambda: hashlib.sha256(api.download(service, path)).hexdigest())


def _listing(service: str, path: str, key: str, fields: str) -> Callable[[Api], _Rows]:
    def rows(api: Api) -> _Rows:
        for each in api.all(service, path.format(api.project), key):
            yield each.get("name") or each["description"], _pick(each, fields)

    return rows


def _neutron(collection: str, fields: str) -> Callable[[Api], _Rows]:
    return _listing("neutron", f"/{collection}?project_id={{}}", collection, fields)


class _Reader:
    def __init__(self, access: Access) -> None:
        self._access, self._cloud, self._admin = access, access.cloud, access.admin
        self._has_rbd = bool(layout.volumes(access.cloud))
        # By ID. Later kinds refer to them.
        self._servers: dict[str, Any] = {}
        self._volume_images: dict[str, RbdImage] = {}

    def all(self, observer: Observer) -> Inventory:
        kinds: tuple[tuple[str, str, Callable[[Api], _Rows]], ...] = (
            ("project", "keystone", self._project),
            ("guest", "nova", self._guests),
            ("server-group", "nova", self._groups),
            ("volume", "cinder", self._volumes),
            ("snapshot", "cinder", self._snapshots),
            ("backup", "cinder", self._backups),
            ("image", "glance", self._images),
            ("network", "neutron", _neutron("networks", "status admin_state_up mtu")),
            ("subnet", "neutron", _neutron("subnets", "network_id cidr enable_dhcp")),
            ("router", "neutron", _neutron("routers", "admin_state_up external_gateway_info routes")),
            ("floating-ip", "neutron", _neutron("floatingips", "floating_ip_address port_id router_id")),
            ("port", "neutron", self._ports),
            ("object", "radosgw", self._objects),
            ("secret", "barbican", self._secrets),
        )
        found: Inventory = {}
        for kind, service, rows in kinds:
            if service == "keystone" or service in self._cloud.services:
                observer(Event("wait", "audit", f"the list of {kind}s"))
                if failure := _attempt(partial(self._add, found, kind, rows)):
                    found[f"{kind}/*"] = {"listing": failure}
        observer(Event("wait", "audit", "libvirt's domains and the checksums in Ceph"))
        self._add_domains([fields for key, fields in found.items() if key.startswith("guest/") and "id" in fields])
        images = {key: image for key, fields in found.items() if (image := fields.pop("rbd", None))}
        if images and self._has_rbd:
            for key, data in self._access.rbd("checksum", images).items():
                found[key] |= dict.fromkeys(("bytes", "sha256"), Unreadable(data["error"])) if "error" in data else data
        return found

    def _add(self, found: Inventory, kind: str, rows: Callable[[Api], _Rows]) -> None:
        listings = parallel(lambda project: list(rows(self._access.member(project))), layout.PROJECTS)
        for project, listing in zip(layout.PROJECTS, listings, strict=True):
            for name, fields in sorted(listing, key=lambda row: row[1]["id"]):
                unique = name and name != "*" and f"{kind}/{name}" not in found
                found[f"{kind}/{name if unique else fields['id']}"] = {"project": project, **fields}

    def _add_domains(self, guests: list[dict[str, Any]]) -> None:
        def on(host: str) -> Any:
            return _attempt(lambda: domains.parse(self._access.on(host, *domains.COMMAND, timeout=120)))

        hosts = sorted({each["host"] for each in guests} & {host.name for host in self._cloud.hosts})
        by_host = dict(zip(hosts, parallel(on, hosts), strict=True))
        users = _attempt(self._access.ceph_users) if guests else None
        for guest in guests:
            guest.update(domains.fields(guest, by_host, users))

    def _project(self, api: Api) -> _Rows:
        token = api.session.auth.get_access(api.session)
        fields = {"id": api.project, "user": token.user_id, "roles": sorted(token.role_names)}
        yield token.project_name.rpartition("-")[2], fields

    def _guests(self, api: Api) -> _Rows:
        for each in self._admin.all("nova", f"/servers/detail?all_tenants=1&project_id={api.project}", "servers"):
            self._servers[each["id"]] = each
            fields = _pick(each, "status locked OS-EXT-STS:task_state OS-EXT-SRV-ATTR:host metadata")
            fields["flavor"] = each["flavor"]["original_name"]
            fields["volumes"] = sorted(one["id"] for one in each["os-extended-volumes:volumes_attached"])
            if each["status"] == "VERIFY_RESIZE":
                fields["auto_confirm_at"] = self._auto_confirm_at(each)
            if each["image"] and fields["host"]:
                fields["rbd"] = self._in_pool("cinder", "vms", f"{each['id']}_disk")
            yield each["name"], fields

    def _auto_confirm_at(self, server: dict[str, Any]) -> float | None:
        window = NovaComputeOptions.model_validate(self._cloud.services["nova-compute"].options).resize_confirm_seconds
        resized = datetime.fromisoformat(server["OS-SRV-USG:launched_at"]).replace(tzinfo=UTC)
        return resized.timestamp() + window if window else None

    def _in_pool(self, user: str, pool: str, name: str) -> RbdImage | None:
        return (user, f"{ceph.pool_name(self._cloud, pool)}/{name}") if self._has_rbd else None

    def _host(self, server: str) -> str | None:
        return self._servers.get(server, {}).get("OS-EXT-SRV-ATTR:host")

    def _groups(self, api: Api) -> _Rows:
        for each in api.all("nova", "/os-server-groups", "server_groups"):
            hosts = [host for member in each["members"] if (host := self._host(member))]
            kept = {"affinity": len(set(hosts)) <= 1, "anti-affinity": len(set(hosts)) == len(hosts)}
            more = {"members": sorted(each["members"]), "policy_satisfied": kept.get(each["policy"], True)}
            yield each["name"], _pick(each, "policy rules") | more

    def _volumes(self, api: Api) -> _Rows:
        for each in self._admin.all("cinder", f"/volumes/detail?all_tenants=1&project_id={api.project}", "volumes"):
            fields = _pick(
                each, "status size bootable encrypted encryption_key_id multiattach snapshot_id source_volid"
            )
            fields["attached_to"] = sorted(str(one["server_id"]) for one in each["attachments"])
            if self._has_rbd:
                fields["rbd"] = self._volume_images[each["id"]] = self._access.rbd_image(each)
            yield each["name"], fields

    def _snapshots(self, api: Api) -> _Rows:
        for each in api.all("cinder", "/snapshots/detail", "snapshots"):
            volume = self._volume_images.get(each["volume_id"])
            image = volume and (volume[0], f"{volume[1]}@snapshot-{each['id']}")
            yield each["name"], _pick(each, "status size volume_id") | {"rbd": image}

    def _backups(self, api: Api) -> _Rows:
        for each in api.all("cinder", "/backups/detail", "backups"):
            fields = _pick(each, "status size volume_id is_incremental")
            # An incremental backup is a snapshot of the full backup's image.
            if not each["is_incremental"]:
                fields["rbd"] = self._in_pool(
                    "cinder-backup", "backups", f"volume-{each['volume_id']}.backup.{each['id']}"
                )
            yield each["name"], fields

    def _images(self, api: Api) -> _Rows:
        for each in api.all("glance", f"/images?owner={api.project}", "images"):
            fields = _pick(each, "status size visibility")
            # A guest's snapshot is as large as its disk, and mostly unallocated.
            if "instance_uuid" in each and self._has_rbd:
                fields["rbd"] = self._in_pool("cinder", "images", f"{each['id']}@snap")
            else:
                fields["sha256"] = _download(api, "glance", f"/images/{each['id']}/file")
            yield each["name"], fields

    def _ports(self, api: Api) -> _Rows:
        for each in self._admin.all("neutron", f"/ports?project_id={api.project}", "ports"):
            # Agents replace their own ports.
            if each["device_owner"] in ("network:dhcp", "network:distributed", "network:router_ha_interface"):
                continue
            fields = _pick(each, "mac_address fixed_ips device_id admin_state_up security_groups")
            server = self._servers.get(each["device_id"], {})
            if host := self._host(each["device_id"]):
                bound = each["binding:vif_type"] not in ("unbound", "binding_failed")
                fields["bound_to_guest_host"] = bound and each["binding:host_id"] == host
            if server.get("status") in ("ACTIVE", "VERIFY_RESIZE"):
                fields["status"] = each["status"]
            yield each["name"] or server.get("name", ""), fields

    def _objects(self, api: Api) -> _Rows:
        for container in api.call("GET", "radosgw", "?format=json"):
            for each in api.call("GET", "radosgw", f"/{quote(container['name'])}?format=json"):
                name = f"{container['name']}/{each['name']}"
                digest = _download(api, "radosgw", f"/{quote(name)}")
                yield name, {"id": f"{api.project}/{name}", "bytes": each["bytes"], "sha256": digest}

    def _secrets(self, api: Api) -> _Rows:
        """They include the keys of encrypted volumes."""
        for each in api.all("barbican", "/secrets?limit=100", "secrets"):
            id_ = each["secret_ref"].rpartition("/")[2]
            yield each["name"], {"id": id_, "sha256": _download(api, "barbican", f"/secrets/{id_}/payload")}
