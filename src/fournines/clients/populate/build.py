"""Creates what the population lacks. Every step finds its resource by name first, so a killed run can be repeated.

The administrator creates projects, users, flavors and volume types, and resets one guest to ERROR. Members do the rest.
"""

from __future__ import annotations

import base64
import os
from functools import partial
from typing import Any
from urllib.parse import quote

from fournines.clients.demo.retry import Retry
from fournines.clients.populate import layout
from fournines.clients.populate.access import Access
from fournines.clients.populate.layout import Guest, Volume
from fournines.clients.start import external
from fournines.clients.tempest.api import Api
from fournines.clients.verify.client import TripError, failures
from fournines.model.names import DEMO
from fournines.parallel import parallel
from fournines.services.openstack import cinder_backends

BOOT_SECTOR = bytes.fromhex("fa b030 e643 f4 ebfd").ljust(510, b"\0") + b"\x55\xaa"
"""cli; put the PIT into one-shot mode, so that no timer wakes QEMU; hlt for ever."""
IMAGE_PROPERTIES = {
    "disk_format": "raw",
    "container_format": "bare",
    # A USB controller would wake QEMU 1,000 times a second.
    "hw_input_bus": "virtio",
    # Nothing in the guest reacts to the power button.
    "os_shutdown_timeout": "0",
}
_NO_VCPU = {"resources:VCPU": "0"}
"""A halted guest claims no vCPU in Placement, so that a host with two cores has room for all."""
_FLAVORS = {
    "tiny": (32, _NO_VCPU),
    "small": (48, _NO_VCPU),
    "unschedulable": (32, {"trait:HW_ARCH_ALPHA": "required"}),
}
"""Name -> (MiB, extra specs)."""
_LUKS = {"provider": "luks", "cipher": "aes-xts-plain64", "key_size": 256, "control_location": "front-end"}
_BINARY = "application/octet-stream"
_ACTIONS = {
    "SHUTOFF": ("os-stop", "os-start"),
    "PAUSED": ("pause", "unpause"),
    "SUSPENDED": ("suspend", "resume"),
    "SHELVED_OFFLOADED": ("shelve", "unshelve"),
    "RESCUE": ("rescue", "unrescue"),
    "VERIFY_RESIZE": ("resize", "confirmResize"),
}
"""Status -> the actions that lead to it from ACTIVE, and back."""


def _named(api: Api, service: str, path: str, key: str, name: str) -> Any:
    return next((each for each in api.all(service, path, key) if each["name"] == name), None)


def ensure(api: Api, service: str, path: str, kind: str, name: str, listing: str = "", **fields: Any) -> Any:
    found = _named(api, service, path + listing, f"{kind}s", name)
    return found or api.call("POST", service, path, {kind: {"name": name, **fields}})[kind]


def ensure_flavor(admin: Api, name: str, ram: int, projects: set[str], specs: dict[str, str] = _NO_VCPU) -> None:
    """A private flavor whose ID is its name. `ram` is in MiB."""
    fields: dict[str, Any] = {"id": name, "ram": ram, "vcpus": 1, "disk": 1, "os-flavor-access:is_public": False}
    ensure(admin, "nova", "/flavors", "flavor", name, "?is_public=None", **fields)
    admin.call("POST", "nova", f"/flavors/{name}/os-extra_specs", {"extra_specs": specs})
    allowed = admin.all("nova", f"/flavors/{name}/os-flavor-access", "flavor_access")
    for project in projects - {each["tenant_id"] for each in allowed}:
        admin.call("POST", "nova", f"/flavors/{name}/action", {"addTenantAccess": {"tenant": project}})


def build(access: Access, retry: Retry) -> None:
    """Raises one of `failures()`."""
    cloud, shared = access.cloud, _Shared(access)
    for project in layout.PROJECTS:
        retry.make(f"project {project}", partial(shared.account, project))
    if layout.guests(cloud):
        retry.make("flavors", shared.flavors)
    if layout.volumes(cloud):
        retry.make("volume types", shared.volume_types)
    uplink = ""
    if layout.has_networks(cloud) and cloud.floating_network:
        uplink = retry.make("the external network", lambda: external.ensure(access.client, DEMO))
    parallel(lambda project: Customer(access, retry, project).build(uplink), layout.PROJECTS)


class _Shared:
    """Flavors and volume types are private, so that real customers never see them."""

    def __init__(self, access: Access) -> None:
        self._access, self._api = access, access.admin

    def account(self, short: str) -> None:
        api, name, password = self._api, self._access.name(short), self._access.password()
        query = f"?domain_id=default&name={name}"
        project = ensure(api, "keystone", "/projects", "project", name, query, domain_id="default")
        user = ensure(api, "keystone", "/users", "user", name, query, domain_id="default", password=password)
        api.grant(project["id"], user["id"], "member")
        try:
            self._access.member(short)
        except failures():
            # It was created with another state folder.
            api.call("PATCH", "keystone", f"/users/{user['id']}", {"user": {"password": password}})

    def flavors(self) -> None:
        projects = {self._access.member(each).project for each in layout.PROJECTS}
        for short, (ram, specs) in _FLAVORS.items():
            ensure_flavor(self._api, self._access.name(short), ram, projects, specs)

    def volume_types(self) -> None:
        api, project = self._api, self._access.member(layout.BANK).project
        own = cinder_backends.configured(api.cloud).get(cinder_backends.CEPH, {})
        backend = {"volume_backend_name": own.get("volume_backend_name", cinder_backends.CEPH)}
        for short in sorted({each.type for each in layout.volumes(api.cloud)}):
            specs = backend | ({"multiattach": "<is> True"} if short == "multiattach" else {})
            fields: dict[str, Any] = {"extra_specs": specs, "os-volume-type-access:is_public": False}
            found = ensure(
                api, "cinder", "/types", "volume_type", self._access.name(short), "?is_public=None", **fields
            )
            path = f"/types/{found['id']}"
            if short == "luks" and not api.call("GET", "cinder", f"{path}/encryption"):
                api.call("POST", "cinder", f"{path}/encryption", {"encryption": _LUKS})
            allowed = api.all("cinder", f"{path}/os-volume-type-access", "volume_type_access")
            if project not in {each["project_id"] for each in allowed}:
                api.call("POST", "cinder", f"{path}/action", {"addProjectAccess": {"project": project}})


class Customer:
    """The member of one project. Each method is idempotent, and returns when its resource is ready."""

    def __init__(self, access: Access, retry: Retry, project: str) -> None:
        self._access, self._retry, self._project = access, retry, project
        self.api, self.sdk = access.member(project), access.sdk(project)

    def build(self, uplink: str) -> None:
        cloud, make, project = self.api.cloud, self._retry.make, self._project
        if "glance" in cloud.services:
            make(f"image {project}", self._image)
        if "radosgw" in cloud.services:
            make(f"objects of {project}", self._objects)
        if layout.has_networks(cloud):
            make(f"network and router of {project}", partial(self._router, uplink))
        if project == layout.BANK and "barbican" in cloud.services:
            make("a secret", self._secret)
        if project == layout.BANK and (volumes := layout.volumes(cloud)):
            ids = {each: make(f"volume {each.name}", partial(self.volume, each)) for each in volumes}
            for name in ("full", "incremental"):
                make(f"backup {name}", partial(self.backup, name, ids[layout.ORIGIN], incremental=name != "full"))
        for guest in (each for each in layout.guests(cloud) if each.project == project):
            server = make(f"guest {guest.name}", partial(self.guest, guest))
            if guest.floating_ip:
                make("a floating IP", partial(self._floating_ip, guest.name, server, uplink))

    def _image(self) -> str:
        api, name = self.api, self._project
        image = _named(api, "glance", f"/images?owner={api.project}", "images", name)
        if image and image["status"] == "active":
            return image["id"]
        if image:
            api.call("DELETE", "glance", f"/images/{image['id']}")
        image = api.call("POST", "glance", "/images", {"name": name, "visibility": "private", **IMAGE_PROPERTIES})
        data = BOOT_SECTOR + os.urandom(64 * 1024 - len(BOOT_SECTOR))
        api.call("PUT", "glance", f"/images/{image['id']}/file", data=data, content_type=_BINARY)
        return image["id"]

    def _objects(self) -> None:
        container = f"/{self._access.name(self._project)}"
        self.api.call("PUT", "radosgw", container)
        existing = {each["name"] for each in self.api.call("GET", "radosgw", f"{container}?format=json")}
        for name, size in (("data", 256 * 1024), ("folder/it's 100% café", 100)):
            if name not in existing:
                self.api.call(
                    "PUT", "radosgw", f"{container}/{quote(name)}", data=os.urandom(size), content_type=_BINARY
                )

    def _secret(self) -> None:
        if not _named(self.api, "barbican", "/secrets?limit=100", "secrets", "token"):
            payload = {"payload": base64.b64encode(os.urandom(32)).decode(), "payload_content_encoding": "base64"}
            self.api.call("POST", "barbican", "/secrets", {"name": "token", "payload_content_type": _BINARY, **payload})

    def _neutron(self, kind: str, name: str, **fields: Any) -> Any:
        return ensure(self.api, "neutron", f"/{kind}s", kind, name, f"?project_id={self.api.project}", **fields)

    def _router(self, uplink: str) -> None:
        api, project, name = self.api, self._project, layout.ROUTERS[self._project]
        network = self._neutron("network", project)["id"]
        fields: dict[str, Any] = {"ip_version": 4, "cidr": "192.168.173.0/24", "enable_dhcp": project == layout.SHOP}
        subnet = self._neutron("subnet", project, network_id=network, **fields)["id"]
        gateway = {"external_gateway_info": {"network_id": uplink}} if uplink and name != "no-gateway" else {}
        router = self._neutron("router", name, **gateway)
        path = f"/routers/{router['id']}"
        if not api.all("neutron", f"/ports?device_id={router['id']}&network_id={network}", "ports"):
            api.call("PUT", "neutron", f"{path}/add_router_interface", {"subnet_id": subnet})
        if name == "disabled" and router["admin_state_up"]:
            api.call("PUT", "neutron", path, {"router": {"admin_state_up": False}})

    def _floating_ip(self, name: str, server: str, uplink: str) -> None:
        for port in self.api.all("neutron", f"/ports?device_id={server}", "ports"):
            if not self.api.all("neutron", f"/floatingips?port_id={port['id']}", "floatingips"):
                fields = {"floating_network_id": uplink, "port_id": port["id"], "description": name}
                self.api.call("POST", "neutron", "/floatingips", {"floatingip": fields})

    def _cinder(self, kind: str, name: str, **fields: Any) -> Any:
        """Replaces one that an earlier run failed to create."""
        api, path = self.api, f"/{kind}s"
        find = partial(_named, api, "cinder", f"{path}/detail?name={quote(name)}", f"{kind}s", name)
        if (found := find()) and found["status"] == "error":
            api.call("DELETE", "cinder", f"{path}/{found['id']}")
            self._retry.wait(f"the failed {kind} {name} to be deleted", lambda: None if find() else True)
        path += f"/{ensure(api, 'cinder', path, kind, name, **fields)['id']}"

        def ready() -> Any:
            found = api.call("GET", "cinder", path)[kind]
            if found["status"].startswith("error"):
                raise TripError(f"the {kind} {name} has the status {found['status']}: see Cinder's logs")
            return found if found["status"] in ("available", "in-use", "reserved") else None

        return self._retry.wait(f"the {kind} {name}", ready)

    def snapshot(self, name: str, volume_id: str) -> str:
        return self._cinder("snapshot", name, volume_id=volume_id, force=True)["id"]

    def backup(self, name: str, volume_id: str, *, incremental: bool = False) -> str:
        return self._cinder("backup", name, volume_id=volume_id, incremental=incremental, force=True)["id"]

    def volume(self, volume: Volume) -> str:
        """Create or extend it, and write data near its new end."""
        fields: dict[str, Any] = {"size": 1, "volume_type": self._access.name(volume.type)}
        if volume.source == "image":
            fields["imageRef"] = self._image()
        elif volume.source == "volume":
            fields["source_volid"] = self.volume(layout.ORIGIN)
        elif volume.source == "snapshot":
            fields["snapshot_id"] = self.snapshot(layout.ORIGIN.name, self.volume(layout.ORIGIN))
        found = self._cinder("volume", volume.name, **fields)
        path = f"/volumes/{found['id']}"
        if found["size"] < volume.gigabytes:
            self.api.call("POST", "cinder", f"{path}/action", {"os-extend": {"new_size": volume.gigabytes}})
            found = self._cinder("volume", volume.name, **fields)
        if int(found["metadata"].get("written_at_size", 0)) < volume.gigabytes:
            self._access.write(found["id"])
            self.api.call("POST", "cinder", f"{path}/metadata", {"metadata": {"written_at_size": str(found["size"])}})
        return found["id"]

    def guest(self, guest: Guest) -> str:
        """Create it, or bring it to its status. One that failed to build is replaced."""
        find = partial(_named, self.api, "nova", "/servers/detail", "servers", guest.name)
        found = find()
        unbuilt = found and found["status"] == "ERROR" and not found["OS-SRV-USG:launched_at"]
        if unbuilt and guest.flavor != "unschedulable":
            self.api.call("DELETE", "nova", f"/servers/{found['id']}")
            self._retry.wait(f"the failed guest {guest.name} to be deleted", lambda: None if find() else True)
            found = None
        server = self._settled(guest.name, (found or self._boot(guest))["id"])
        if not server["OS-SRV-USG:launched_at"] and guest.flavor != "unschedulable":
            raise TripError(f"the guest {guest.name} failed to build: {server.get('fault', {}).get('message')}")
        if server["status"] != guest.status:
            if server["locked"]:
                server = self._act(server, "unlock", server["status"])
            self._change_status(server, guest.status)
        if guest.locked and not server["locked"]:
            self._act(server, "lock", guest.status)
        return server["id"]

    def _boot(self, guest: Guest) -> Any:
        """Volumes are attached at boot, since hot-plugging needs an operating system."""
        ids = (
            {each["name"]: each["id"] for each in self.api.all("cinder", "/volumes", "volumes")}
            if guest.boot_volume or guest.volumes
            else {}
        )
        disks = [
            {"uuid": ids[name], "source_type": "volume", "destination_type": "volume", "boot_index": -1 if index else 0}
            for index, name in enumerate((guest.boot_volume, *guest.volumes))
            if name
        ]
        image = "" if guest.boot_volume else self._image()
        if image:
            disks.insert(0, {"uuid": image, "source_type": "image", "destination_type": "local", "boot_index": 0})
        hints: dict[str, str] = {}
        if policy := guest.group:
            hints["group"] = ensure(self.api, "nova", "/os-server-groups", "server_group", policy, policy=policy)["id"]
        server = {
            "name": guest.name,
            "imageRef": image,
            "flavorRef": self._access.name(guest.flavor),
            "networks": [{"uuid": self._neutron("network", self._project)["id"]}],
            "block_device_mapping_v2": disks,
        }
        return self.api.call("POST", "nova", "/servers", {"server": server, "os:scheduler_hints": hints})["server"]

    def _change_status(self, server: Any, status: str) -> None:
        if server["status"] in _ACTIONS:
            self._act(server, _ACTIONS[server["status"]][1], "ACTIVE")
        elif server["status"] != "ACTIVE":
            self._act(server, "reboot", "ACTIVE", {"type": "HARD"})
        if status == "ERROR":
            self._act(server, "os-stop", "SHUTOFF")
            self._access.admin.call(
                "POST", "nova", f"/servers/{server['id']}/action", {"os-resetState": {"state": "error"}}
            )
        elif status == "VERIFY_RESIZE":
            other = "small" if server["flavor"]["original_name"].endswith("tiny") else "tiny"
            self._act(server, "resize", status, {"flavorRef": self._access.name(other)})
        elif status != "ACTIVE":
            self._act(server, _ACTIONS[status][0], status)

    def _act(self, server: Any, action: str, status: str, arguments: object = None) -> Any:
        self.api.call("POST", "nova", f"/servers/{server['id']}/action", {action: arguments})
        # A confirmation has no task state.
        found = self._settled(server["name"], server["id"], "VERIFY_RESIZE" if action == "confirmResize" else "")
        if found["status"] != status:
            raise TripError(
                f"the guest {server['name']} is {found['status']} after {action}, not {status}: "
                f"see openstack server event list {server['id']}"
            )
        return found

    def _settled(self, name: str, id_: str, leaving: str = "") -> Any:
        def poll() -> Any:
            found = self.api.call("GET", "nova", f"/servers/{id_}")["server"]
            return None if found["OS-EXT-STS:task_state"] or found["status"] in ("BUILD", leaving) else found

        return self._retry.wait(f"the guest {name}", poll)
