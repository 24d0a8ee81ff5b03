"""The types of resources that a run may leave: how to list them, whose they are, and how to delete one.

A resource of a project belongs to the run only if the project does, whatever its name. A resource outside projects,
which no customer can create, belongs to the run if it has the run's prefix.
"""

from __future__ import annotations

import contextlib
from collections.abc import Callable
from dataclasses import dataclass
from typing import Any
from urllib.parse import quote

from fournines.clients.tempest.api import Api, StatusError

Item = dict[str, Any]
_ROUTER_INTERFACES = ("network:router_interface", "network:ha_router_replicated_interface")


@dataclass(frozen=True, slots=True)
class Kind:
    service: str
    path: str
    """Of the collection."""
    key: str
    """Of the list in the response."""
    owner: str = ""
    """The field with the project's ID. Empty for a type outside projects."""
    names: tuple[str, ...] = ("name",)
    """For a type outside projects: the fields that may have the prefix."""
    domain: bool = False
    """`names` are domain names, which have the prefix as their last label but one."""
    listing: str = ""
    """Appended to `path` to list the resources of all projects."""
    id: str = "id"
    optional: bool = False
    """An extension: listing it may give 404."""
    release: Callable[[Api, str, Item], None] | None = None
    """Called with the item's path, to remove what prevents its deletion."""
    delete: Callable[[Api, str, Item], None] | None = None
    """Replaces the DELETE of the item's path."""
    reset: Item | None = None
    """The Cinder action that frees an item from a state in which it cannot be deleted."""


def _unprotect_image(api: Api, path: str, image: Item) -> None:
    if image.get("protected"):
        patch = [{"op": "replace", "path": "/protected", "value": False}]
        api.call("PATCH", "glance", path, patch, content_type="application/openstack-images-v2.1-json-patch")


def _unprotect_namespace(api: Api, path: str, namespace: Item) -> None:
    if namespace.get("protected"):
        api.call("PUT", "glance", path, {"namespace": namespace["namespace"], "protected": False})


def _delete_volume(api: Api, path: str, volume: Item) -> None:
    if volume.get("encrypted"):
        # Cinder deletes the key with the caller's token, which Barbican accepts only from the key's project.
        with contextlib.suppress(StatusError):
            api = api.inside(volume["os-vol-tenant-attr:tenant_id"])
    api.call("DELETE", "cinder", f"{path}?cascade=true")


def _delete_group(api: Api, path: str, group: Item) -> None:
    api.call("POST", "cinder", f"{path}/action", {"delete": {"delete-volumes": True}})


def _delete_qos(api: Api, path: str, qos: Item) -> None:
    api.call("DELETE", "cinder", f"{path}?force=True")


def _unplug_router(api: Api, path: str, router: Item) -> None:
    if router.get("routes"):
        api.call("PUT", "neutron", path, {"router": {"routes": []}})
    for port in api.all("neutron", f"/ports?device_id={router['id']}", "ports"):
        if port["device_owner"] in _ROUTER_INTERFACES:
            api.call("PUT", "neutron", f"{path}/remove_router_interface", {"port_id": port["id"]})


def _delete_port(api: Api, path: str, port: Item) -> None:
    # The DHCP agent, or OVN's driver, would recreate its port. It goes with its network.
    if port["device_owner"] not in ("network:dhcp", "network:distributed"):
        api.call("DELETE", "neutron", path)


def _delete_balancer(api: Api, path: str, balancer: Item) -> None:
    api.call("DELETE", "octavia", f"{path}?cascade=true")


def _delete_zone(api: Api, path: str, zone: Item) -> None:
    if zone.get("action") != "DELETE":
        api.call("DELETE", "designate", path)


def _empty_aggregate(api: Api, path: str, aggregate: Item) -> None:
    for host in aggregate["hosts"]:
        api.call("POST", "nova", f"{path}/action", {"remove_host": {"host": host}})


def _disable_domain(api: Api, path: str, domain: Item) -> None:
    api.call("PATCH", "keystone", path, {"domain": {"enabled": False}})


def _delete_keypairs(api: Api, path: str, user: Item) -> None:
    """Keypairs belong to a user, and outlive it."""
    if "nova" in api.cloud.services:
        for each in api.all("nova", f"/os-keypairs?user_id={user['id']}", "keypairs"):
            api.call("DELETE", "nova", f"/os-keypairs/{quote(each['keypair']['name'], safe='')}?user_id={user['id']}")


def _cinder(name: str, owner: str, **more: Any) -> Kind:
    return Kind("cinder", f"/{name}", name, owner, listing="/detail?all_tenants=1", **more)


def _neutron(path: str, key: str = "", **more: Any) -> Kind:
    return Kind("neutron", f"/{path}", key or path.replace("-", "_"), "project_id", **more)


_ERROR = {"status": "error"}
PLUGINS = (
    # First: while a TLD exists, customers can create no zone outside it.
    Kind("designate", "/tlds", "tlds", domain=True),
    Kind("designate", "/blacklists", "blacklists", names=("pattern",), domain=True),
    Kind("designate", "/tsigkeys", "tsigkeys", domain=True),
    Kind("designate", "/zones/tasks/imports", "imports", "project_id"),
    Kind("designate", "/zones/tasks/exports", "exports", "project_id"),
    Kind("designate", "/zones", "zones", "project_id", listing="?limit=max", delete=_delete_zone),
    Kind("octavia", "/lbaas/loadbalancers", "loadbalancers", "project_id", delete=_delete_balancer),
)
SERVERS = (
    Kind("nova", "/servers", "servers", "tenant_id", listing="/detail?all_tenants=1"),
    Kind("nova", "/os-server-groups", "server_groups", "project_id", listing="?all_projects=True"),
)
STORAGE = (
    _cinder("backups", "os-backup-project-attr:project_id", reset={"os-reset_status": _ERROR}),
    _cinder("group_snapshots", "project_id", reset={"reset_status": _ERROR}),
    _cinder("groups", "project_id", delete=_delete_group, reset={"reset_status": _ERROR}),
    _cinder("snapshots", "os-extended-snapshot-attributes:project_id", reset={"os-reset_status": _ERROR}),
    _cinder(
        "volumes",
        "os-vol-tenant-attr:tenant_id",
        delete=_delete_volume,
        reset={"os-reset_status": {**_ERROR, "attach_status": "detached", "migration_status": "none"}},
    ),
    Kind("glance", "/images", "images", "owner", listing="?visibility=all&limit=200", release=_unprotect_image),
    Kind("glance", "/images", "images", "owner", listing="?visibility=all&os_hidden=true", release=_unprotect_image),
    Kind("glance", "/metadefs/namespaces", "namespaces", "owner", id="namespace", release=_unprotect_namespace),
)
"""One stage, because volumes and images may be clones of each other."""
NETWORKS = (
    _neutron("floatingips"),
    _neutron("trunks", optional=True),
    _neutron("routers", release=_unplug_router),
    _neutron("ports", listing="?fields=id&fields=name&fields=project_id&fields=device_owner", delete=_delete_port),
    _neutron("networks"),
    _neutron("subnetpools"),
    _neutron("address-scopes", optional=True),
    _neutron("security-groups", listing="?fields=id&fields=name&fields=project_id"),
    _neutron("qos/policies", "policies", optional=True),
    _neutron("metering/metering-labels", "metering_labels", optional=True),
    _neutron("quotas", id="project_id"),
)
SHARED = (
    Kind("nova", "/flavors", "flavors", listing="?is_public=None"),
    Kind("nova", "/os-aggregates", "aggregates", release=_empty_aggregate),
    Kind("cinder", "/qos-specs", "qos_specs", delete=_delete_qos),
    Kind("cinder", "/types", "volume_types", listing="?is_public=None"),
    Kind("cinder", "/group_types", "group_types", listing="?is_public=None"),
)
IDENTITY = (
    Kind("keystone", "/OS-EP-FILTER/endpoint_groups", "endpoint_groups"),
    Kind("keystone", "/OS-OAUTH1/consumers", "consumers", names=("description",)),
    Kind("keystone", "/services", "services", names=("name", "type")),
    Kind("keystone", "/regions", "regions", names=("id", "description")),
    Kind("keystone", "/policies", "policies", names=("type",)),
    Kind("keystone", "/groups", "groups"),
    Kind("keystone", "/users", "users", release=_delete_keypairs),
    Kind("keystone", "/roles", "roles"),
)
PROJECTS = Kind("keystone", "/projects", "projects")
DOMAINS = Kind("keystone", "/domains", "domains", release=_disable_domain)
