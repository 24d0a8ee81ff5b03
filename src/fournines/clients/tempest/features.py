"""Reads what the cloud offers, from its file and from its APIs."""

from __future__ import annotations

from dataclasses import dataclass, field
from typing import Any

from fournines.clients.tempest.api import Api
from fournines.model.cloud import Cloud
from fournines.services.ceph import options as ceph


@dataclass(frozen=True, slots=True)
class Features:
    network_extensions: tuple[str, ...] = ()
    volume_extensions: tuple[str, ...] = ()
    swift_apis: tuple[str, ...] = ()
    microversions: dict[str, str] = field(default_factory=dict[str, str])
    """Service -> its highest microversion."""
    volume_backends: tuple[str, ...] = ()
    multiattach_type: str = ""
    """The name of a public volume type that allows it."""
    storage_protocol: str = "ceph"
    vendor_name: str = "Open Source"


# These follow the cloud file and not the daemons' state: a service that is down must fail its tests, not skip them.
def has_external_network(cloud: Cloud) -> bool:
    return "neutron" in cloud.services and cloud.floating_network is not None and bool(cloud.having("network"))


def has_guests(cloud: Cloud) -> bool:
    return "nova" in cloud.services and bool(cloud.having("compute")) and has_external_network(cloud)


def has_volumes(cloud: Cloud) -> bool:
    cinder = cloud.services.get("cinder")
    return cinder is not None and (ceph.used(cloud) or bool(cinder.options.get("backends")))


def discover(api: Api) -> Features:
    services = api.cloud.services
    found: dict[str, Any] = {"microversions": {}}

    def aliases(service: str) -> tuple[str, ...]:
        return tuple(sorted(each["alias"] for each in api.all(service, "/extensions", "extensions")))

    for service, key in (("nova", "version"), ("cinder", "version"), ("placement", "max_version")):
        if service in services:
            versions = api.all(service, f"{api.origin(service)}/", "versions")
            found["microversions"][service] = next(each[key] for each in reversed(versions) if each[key])
    if "neutron" in services:
        found["network_extensions"] = aliases("neutron")
    if has_volumes(api.cloud):
        found["volume_extensions"] = aliases("cinder")
        types = api.all("cinder", "/types?is_public=true", "volume_types")
        shared = (each["name"] for each in types if each.get("extra_specs", {}).get("multiattach") == "<is> True")
        found["multiattach_type"] = min(shared, default="")
        pools = [each["capabilities"] for each in api.all("cinder", "/scheduler-stats/get_pools?detail=True", "pools")]
        found["volume_backends"] = tuple(sorted({each["volume_backend_name"] for each in pools}))
        if pools:
            pool = next((each for each in pools if each["storage_protocol"] == "ceph"), pools[0])
            found |= {"storage_protocol": pool["storage_protocol"], "vendor_name": pool["vendor_name"]}
    if "radosgw" in services:
        info = api.call("GET", "radosgw", api.cloud.url("radosgw").partition("/v1/")[0] + "/info")
        found["swift_apis"] = tuple(sorted(set(info) - {"swift"}))
    return Features(**found)
