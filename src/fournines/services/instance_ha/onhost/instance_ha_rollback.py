"""Releases what an interrupted migration or resize holds, which only its dead worker would do.

Each function is idempotent, raises ApiError, and is only for a guest that no daemon works on.
"""

from collections.abc import Iterator, Mapping
from typing import Any

from fournines.services.instance_ha.onhost.server_groups import DETAILS, MIGRATIONS
from fournines.services.openstack.common.onhost.openstack_client import OpenStackClient

_PLACEMENT, _CINDER, _NEUTRON = "placement 1.28", "volume 3.27", "network 2.0"


def release_allocations(nova: OpenStackClient, guest: Mapping[str, Any]) -> Iterator[str]:
    """During a move the migration holds the source's resources, and the guest holds the destination's."""
    records = nova.request("GET", f"/os-migrations?instance_uuid={guest['id']}", version=MIGRATIONS)["migrations"]
    for record in [each for each in records if each["migration_type"] != "evacuation"][:1]:
        held = nova.request("GET", f"/allocations/{record['uuid']}", version=_PLACEMENT)
        if not held["allocations"]:
            return
        changes: dict[str, Any] = {record["uuid"]: held | {"allocations": {}}}
        on_source = record["source_compute"] == guest["OS-EXT-SRV-ATTR:host"] != record["dest_compute"]
        if on_source or guest.get("OS-EXT-STS:task_state") == "resize_prep":
            own = nova.request("GET", f"/allocations/{guest['id']}", version=_PLACEMENT)
            changes[guest["id"]] = held | {"consumer_generation": own.get("consumer_generation")}
        nova.request("POST", "/allocations", changes, _PLACEMENT)
        yield f"the allocations of migration {record['uuid']}"


def release_bindings(nova: OpenStackClient, guest: Mapping[str, Any]) -> Iterator[str]:
    """Neutron cannot move a port to a host where it has an inactive binding."""
    for port in nova.request("GET", f"/v2.0/ports?device_id={guest['id']}", version=_NEUTRON)["ports"]:
        path = f"/v2.0/ports/{port['id']}/bindings"
        for binding in nova.request("GET", path, version=_NEUTRON)["bindings"]:
            if binding["status"] == "INACTIVE":
                nova.request("DELETE", f"{path}/{binding['host']}", version=_NEUTRON)
                yield f"the binding of port {port['id']} on {binding['host']}"


def release_attachments(nova: OpenStackClient, guest: Mapping[str, Any]) -> Iterator[str]:
    """A live migration attaches each volume twice. The attachment that Nova forgets would keep it in use for good."""
    found = nova.request("GET", f"/servers/{guest['id']}/os-volume_attachments", version=DETAILS)["volumeAttachments"]
    for known in found:
        path = f"/attachments?all_tenants=1&instance_id={guest['id']}&volume_id={known['volumeId']}"
        listed = nova.request("GET", path, version=_CINDER)["attachments"]
        own = {
            each["id"] for each in listed if (each["instance"], each["volume_id"]) == (guest["id"], known["volumeId"])
        }
        if known["attachment_id"] in own:
            for attachment in sorted(own - {known["attachment_id"]}):
                nova.request("DELETE", f"/attachments/{attachment}", version=_CINDER)
                yield f"attachment {attachment} of volume {known['volumeId']}"


RELEASES = (release_allocations, release_bindings, release_attachments)
