"""Derives tempest.conf. An option that is absent here has Tempest's default."""

from __future__ import annotations

from collections.abc import Mapping
from dataclasses import dataclass, field
from ipaddress import IPv4Network
from pathlib import Path
from typing import Any

from fournines.clients.tempest.features import Features, has_guests, has_volumes
from fournines.deploy.clouds_yaml import admin_interface
from fournines.errors import NinesError
from fournines.model.cloud import Cloud
from fournines.services import implementing
from fournines.services.ceph import options as ceph
from fournines.services.openstack.glance import GlanceOptions
from fournines.services.protocols import TempestPlugin
from fournines.services.render import ini

Value = str | int | bool | tuple[str, ...]
Sections = dict[str, dict[str, Value]]
_INSTANCE_QUOTA = 10
"""Nova's default. A test boots a guest on each of `min_compute_nodes` hosts, in one project."""


@dataclass(frozen=True, slots=True)
class Fixtures:
    """What nines has created for a run."""

    external_network: str = ""
    shared_network: str = ""
    """Its name. Empty: Tempest creates a network and a router for each class."""
    images: tuple[str, ...] = ()
    flavors: tuple[str, ...] = ()
    image_file: str = ""
    image_properties: Mapping[str, str] = field(default_factory=dict[str, str])
    ssh_user: str = "root"
    accounts: tuple[list[dict[str, Any]], ...] = ()
    """The content of an accounts file for each worker, if the run has no administrator's rights."""


def private_ranges(cloud: Cloud) -> tuple[IPv4Network, IPv4Network]:
    """Two /16 ranges that overlap no network of the cloud: for the tests' subnets, and for the shared one."""
    candidates = [*(f"10.{n}.0.0/16" for n in range(100, 256)), *(f"172.{n}.0.0/16" for n in range(16, 32))]
    used = [subnet.cidr for network in cloud.networks.values() for subnet in network.subnets]
    used += [network.cidr for network in cloud.provider_networks.values()]
    free = [each for each in map(IPv4Network, candidates) if not any(map(each.overlaps, used))]
    if len(free) < 2:
        raise NinesError(
            "the cloud's networks leave no two /16 ranges in 10.100.0.0-10.255.255.255 or 172.16.0.0/12 for Tempest",
            code="TEMPEST-CONFIG-INVALID",
        )
    return free[0], free[1]


def admin_login(password: str, fixtures: Fixtures) -> dict[str, Value]:
    """The section `auth`, with which Tempest creates projects and users for each class."""
    return {
        "use_dynamic_credentials": True,
        "create_isolated_networks": bool(fixtures.images) and not fixtures.shared_network,
        "admin_username": "admin",
        "admin_password": password,
        "admin_project_name": "admin",
        "admin_domain_name": "Default",
    }


def member_login(accounts: Path) -> dict[str, Value]:
    """The section `auth` without an administrator. Tempest skips the tests that need one."""
    return {"use_dynamic_credentials": False, "create_isolated_networks": False, "test_accounts_file": str(accounts)}


def sections(cloud: Cloud, ca_file: Path, features: Features, fixtures: Fixtures) -> Sections:
    """The options that describe the cloud."""
    services = cloud.services
    interface = admin_interface(cloud)
    rbd, barbican = ceph.used(cloud), "barbican" in services
    imports = GlanceOptions.model_validate(services["glance"].options).import_methods if "glance" in services else ()
    found: Sections = {
        "identity": {
            "uri_v3": cloud.url("keystone"),
            "region": cloud.region,
            "ca_certificates_file": str(ca_file),
            "v3_endpoint_type": interface,
        },
        "service_available": {
            "nova": has_guests(cloud),
            "cinder": has_volumes(cloud),
            "glance": "glance" in services,
            "neutron": "neutron" in services,
            "swift": "radosgw" in services,
            "horizon": "horizon" in services,
        },
        "compute": {"min_compute_nodes": min(len(cloud.having("compute")), _INSTANCE_QUOTA)},
        "compute-feature-enabled": {
            "resize": True,
            "cold_migration": True,
            "live_migration": True,
            "block_migration_for_live_migration": not rbd,
            "volume_backed_live_migration": has_volumes(cloud),
            "shelve": True,
            "shelve_migrate": True,
            "snapshot": True,
            "stable_rescue": True,
            "vnc_console": True,
            "config_drive": True,
            "hostname_fqdn_sanitization": True,
            "attach_encrypted_volume": barbican,
            # libvirt cannot swap RBD volumes.
            "swap_volume": False,
            "volume_multiattach": bool(features.multiattach_type),
        },
        # The default URLs are on the internet. Without them, the tests of Glance's tasks are skipped.
        "image": {"http_image": "", "http_qcow2_image": ""},
        "image-feature-enabled": {"import_image": "glance-direct" in imports, "manage_locations": False},
        "network": {
            "project_network_cidr": str(private_ranges(cloud)[0]),
            "public_network_id": fixtures.external_network,
        },
        "network-feature-enabled": {
            "api_extensions": features.network_extensions,
            "floating_ips": bool(fixtures.external_network),
            "ipv6_subnet_attributes": True,
            "port_security": "port-security" in features.network_extensions,
        },
        "volume": {"storage_protocol": features.storage_protocol, "vendor_name": features.vendor_name},
        "volume-feature-enabled": {
            "api_extensions": features.volume_extensions,
            "backup": rbd,
            "snapshot": True,
            "multi_backend": len(features.volume_backends) > 1,
            "extend_attached_volume": True,
            "extend_attached_encrypted_volume": barbican,
        },
        "object-storage": {"operator_role": "member", "reseller_admin_role": "ResellerAdmin"},
        "object-storage-feature-enabled": {"discoverable_apis": features.swift_apis, "container_sync": False},
        "placement": {"endpoint_type": interface},
        "validation": {"image_ssh_user": fixtures.ssh_user, "image_alt_ssh_user": fixtures.ssh_user},
    }
    for section in ("compute", "image", "network", "volume", "object-storage"):
        found[section]["endpoint_type"] = f"{interface}URL"
    # At Tempest's default of 1 s, polling is most of the APIs' load.
    for section in ("compute", "network", "volume"):
        found[section]["build_interval"] = 3
    # No minimum: a request without a microversion gets the API's lowest, which Tempest's oldest tests expect.
    for service, section in (("nova", "compute"), ("cinder", "volume"), ("placement", "placement")):
        if service in features.microversions:
            found[section]["max_microversion"] = features.microversions[service]
    if features.volume_backends:
        found["volume"]["backend_names"] = features.volume_backends
    if features.multiattach_type:
        found["volume"]["volume_type_multiattach"] = features.multiattach_type
    if "horizon" in services:
        # Django compares the Referer with the Host header, and a redirect drops the default port from the latter.
        found["dashboard"] = {"dashboard_url": cloud.url("horizon").removesuffix(":443") + "/"}
    if fixtures.external_network and cloud.floating_network:
        found["network"]["floating_network_name"] = cloud.floating_network.name
    if fixtures.shared_network:
        found["compute"]["fixed_network_name"] = fixtures.shared_network
    found["compute"].update(zip(("flavor_ref", "flavor_ref_alt"), fixtures.flavors, strict=False))
    found["compute"].update(zip(("image_ref", "image_ref_alt"), fixtures.images, strict=False))
    if fixtures.images:
        found["scenario"] = {
            "img_file": fixtures.image_file,
            "img_disk_format": "raw",
            "img_properties": tuple(f"{key}:{value}" for key, value in fixtures.image_properties.items()),
            "dhcp_client": "udhcpc",
        }
    return found


def plugin_sections(cloud: Cloud, prefix: str) -> Sections:
    """The options of the plugins that the cloud uses. `prefix` is the run's."""
    endpoint = f"{admin_interface(cloud)}URL"
    plugins = sorted(implementing(cloud, TempestPlugin), key=lambda each: each.name)
    own = (each.tempest_settings(cloud, prefix, endpoint, private_ranges(cloud)[1]) for each in plugins)
    return {name: section for sections in own for name, section in sections.items()}


def render(found: Sections) -> str:
    return ini({name: {key: _escape(key, value) for key, value in each.items()} for name, each in found.items()})


def _escape(key: str, value: Value) -> str | int | bool:
    """oslo.config strips one pair of quotes, and substitutes `$name`. Doubling the `$` fails after a backslash."""
    if isinstance(value, int):
        return value
    text = value if isinstance(value, str) else ",".join(value)
    if "\n" in text or "\r" in text:
        raise NinesError(f"the value of Tempest's option {key} has a line break", code="TEMPEST-CONFIG-INVALID")
    return '"' + text.replace("$", r"\$") + '"'
