"""Finds the guests that still use a Ceph key of an earlier generation."""

from __future__ import annotations

import re

from fournines.deploy.transport import run_parallel
from fournines.model.steps import Command
from fournines.ops.facts import members
from fournines.ops.maintain.site import Site
from fournines.services.openstack.common import database
from fournines.services.openstack.nova import guest_keys

_UUID = r"[0-9a-f]{8}(?:-[0-9a-f]{4}){3}-[0-9a-f]{12}"
_RUNNING = """for file in "$NINES_ROOT"/run/libvirt/qemu/*.xml "$NINES_ROOT"/var/lib/nova/instances/*/unrescue.xml; do
  [ -e "$file" ] || continue
  lines=$(grep -h -e '<uuid>' -e '<secret type=.ceph' "$file") || [ ! -e "$file" ]
  printf %s "$lines" | tr -d '\\n'; echo
done"""
"""A line for each running guest, and for the definition that a rescued one returns to: its UUID, then those of its
secrets. Fails if one cannot be read. A suspended guest gets the new key from libvirt's hook."""
_ATTACHED = (
    "SELECT i.uuid, JSON_VALUE(b.connection_info, '$.data.secret_uuid') FROM nova.block_device_mapping b"
    " JOIN nova.instances i ON i.uuid = b.instance_uuid WHERE NOT b.deleted AND NOT i.deleted AND i.host IS NOT NULL"
)
"""Nova starts a guest with the secret that it recorded when the volume was attached."""


def holders(site: Site) -> dict[str, list[str]]:
    """Old Ceph user -> the IDs of its guests. Raises HostError if a compute host does not respond.

    A guest on a skipped host may still run, with any of the old keys.
    """
    cloud = site.cloud
    users = {key.uuid: key.user for key in guest_keys.outdated(cloud, site.vault)}
    if not users or "nova" not in cloud.services:
        return {}
    running = Command(argv=("sh", "-ec", _RUNNING), timeout=60)
    unread = [
        f"SELECT uuid, '{' '.join(users)}' FROM nova.instances WHERE NOT deleted AND host = '{it}'" for it in cloud.away
    ]
    attached = Command(argv=("mariadb", "-N", "-B"), stdin=";".join([_ATTACHED, *unread]), timeout=120)
    hosts = [host for host in members(cloud, "libvirt") if host not in cloud.away]
    outputs = run_parallel({host: lambda h=host: site.run(h, running) for host in hosts})
    found: dict[str, set[str]] = {}
    recorded = [site.run(database.hosts(cloud, cell)[0].name, attached) for cell in (None, *cloud.cells)]
    for output in (*outputs.values(), *recorded):
        for uuids in (re.findall(_UUID, line) for line in output.splitlines()):
            for secret in users.keys() & uuids[1:]:
                found.setdefault(users[secret], set()).add(uuids[0])
    return {user: sorted(guests) for user, guests in sorted(found.items())}
