"""What a restore will lose, and what the restored databases and the hosts disagree on."""

from __future__ import annotations

from collections.abc import Collection, Mapping
from dataclasses import dataclass

from fournines.model.steps import Command
from fournines.ops.facts import members
from fournines.ops.maintain.site import Site
from fournines.ops.restore import cells, rbd, volume_backups
from fournines.ops.restore.guests import current
from fournines.ops.restore.nova_rows import Survivors
from fournines.ops.restore.sql import literal, select
from fournines.services.ceph.cluster import pool_name
from fournines.services.openstack import cinder_backends
from fournines.services.openstack.common import database

_NEUTRON = "neutron.standardattributes WHERE resource_type ="
_CREATED = {
    "guests": "nova.instances WHERE deleted = 0",
    "volumes": "cinder.volumes WHERE deleted = 0",
    "snapshots": "cinder.snapshots WHERE deleted = 0",
    "volume backups": "cinder.backups WHERE deleted = 0",
    "images": "glance.images WHERE deleted = 0",
    "networks": f"{_NEUTRON} 'networks'",
    "routers": f"{_NEUTRON} 'routers'",
    "ports": f"{_NEUTRON} 'ports'",
    "floating IPs": f"{_NEUTRON} 'floatingips'",
    "users": "keystone.user WHERE TRUE",
    "secrets": "barbican.secrets WHERE deleted = 0",
    "DNS zones": "designate.zones WHERE deleted = '0'",
    "stacks": "heat.stack WHERE deleted_at IS NULL",
}


@dataclass(frozen=True, slots=True)
class Difference:
    kind: str
    """guest, port, attachment, volume, snapshot, backup or image."""
    id: str
    exists: bool
    """True: it exists, and the database does not know it. False: the reverse."""
    detail: str


def created_since(site: Site, host: str, time: str) -> dict[str, int]:
    """Kind -> how many were created after that time. Omits kinds with none, or whose table cannot be read."""
    queries = (f"SELECT '{kind}', COUNT(*) FROM {rows} AND created_at > '{time}';\n" for kind, rows in _CREATED.items())
    command = Command.shell("mariadb -N -B --force; true", stdin="".join(queries), timeout=600)
    counts = (line.split("\t") for line in site.run(host, command).splitlines())
    return {kind: int(count) for kind, count in counts if int(count)}


def compare(
    kind: str, actual: Mapping[str, str], known: Mapping[str, str], optional: Collection[str] = ()
) -> list[Difference]:
    """Both map an ID to a description. `optional`: known IDs that need not exist. Pure."""
    unknown = [Difference(kind, key, True, actual[key]) for key in sorted(actual.keys() - known.keys())]
    missing = sorted(known.keys() - actual.keys() - {*optional})
    return unknown + [Difference(kind, key, False, known[key]) for key in missing]


def find(site: Site, actual: Survivors, loaded: Collection[str]) -> list[Difference]:
    """`loaded`: the databases that exist. Raises HostError."""
    cloud, domains, ceph = site.cloud, current(actual.domains), actual.ceph
    # What a host that could not be read should have is not reported as gone.
    unread = ", ".join(map(literal, ("-", *sorted({*members(cloud, "libvirt")} - {*actual.hosts}))))

    def against(kind: str, actual: Mapping[str, str], query: str, *further: str) -> list[Difference]:
        """The query's columns: ID, description, whether it must exist."""
        rows = [row for cell in (None, *further) for row in select(site, database.hosts(cloud, cell)[0].name, query)]
        return compare(kind, actual, {row[0]: row[1] for row in rows}, {row[0] for row in rows if row[2] != "1"})

    found: list[Difference] = []
    if "nova" in loaded:
        offloaded = (
            "SELECT instance_uuid FROM nova.instance_system_metadata"
            " WHERE deleted = 0 AND `key` = 'locked_reason' AND value LIKE 'nines restore: it has no domain%'"
        )
        placed = f"(host NOT IN ({unread}) AND vm_state != 'error') OR uuid IN ({offloaded})"
        guests = f"SELECT uuid, display_name, {placed} FROM nova.instances WHERE deleted = 0"
        found += against("guest", {each.id: f"on {each.host}" for each in domains}, guests, *cells.with_data(site))
        ports = (
            "SELECT p.mac_address, CONCAT(p.id, ' of guest ', p.device_id), b.vif_type != 'unbound'"
            f" AND b.host NOT IN ({unread})"
            " FROM neutron.ports p JOIN neutron.ml2_port_bindings b ON b.port_id = p.id AND b.status = 'ACTIVE'"
            " WHERE p.device_owner LIKE 'compute:%' AND b.vnic_type = 'normal'"
        )
        found += against("port", {mac: f"of guest {each.id}" for each in domains for mac in each.macs}, ports)
    if "cinder" in loaded:
        # Those that libvirt contradicts were removed.
        attached = {f"{volume}:{each.id}": "volume:guest" for each in domains for volume in each.volumes}
        attachments = (
            "SELECT CONCAT(volume_id, ':', instance_uuid), 'volume:guest', FALSE"
            " FROM cinder.volume_attachment WHERE deleted = 0 AND instance_uuid IS NOT NULL"
        )
        found += against("attachment", attached, attachments)
    pools = {name: pool for name, pool in ceph.volumes.items() if pool is not None}
    if pools and "cinder" in loaded:
        own = f"SUBSTRING_INDEX(SUBSTRING_INDEX(v.host, '#', 1), '@', -1) IN ({', '.join(map(literal, pools))})"
        places = {name: f"in the pool {each.pool}" for name, each in cinder_backends.in_own_ceph(cloud).items()}
        found += against(
            "volume",
            {
                key: places.get(name, f"in the backend {name}")
                for name in pools
                for key in rbd.ids(pools[name], "volume-")
            },
            f"SELECT COALESCE(_name_id, id), COALESCE(display_name, ''), {own} AND status != 'error'"
            " FROM cinder.volumes v WHERE deleted = 0",
        )
        images = (each for pool in pools.values() for each in pool.items())
        found += against(
            "snapshot",
            {key: f"of {name}" for name, image in images for key in rbd.ids(image.snapshots, "snapshot-")},
            f"SELECT s.id, COALESCE(s.display_name, ''), {own} FROM cinder.snapshots s"
            " JOIN cinder.volumes v ON v.id = s.volume_id WHERE s.deleted = 0",
        )
    if ceph.backups is not None and "cinder" in loaded:
        stored = volume_backups.stored(volume_backups.read(site), ceph.backups)
        found += against(
            "backup",
            {key: f"in the image {name}" for key, name in stored.items()},
            f"SELECT id, COALESCE(display_name, ''), container = {literal(pool_name(cloud, 'backups'))}"
            " FROM cinder.backups WHERE deleted = 0",
        )
    if ceph.images is not None and "glance" in loaded:
        # An image whose upload had not finished has no location.
        found += against(
            "image",
            dict.fromkeys(rbd.ids(ceph.images), f"in the pool {pool_name(cloud, 'images')}"),
            "SELECT id, COALESCE(name, ''), TRUE FROM glance.images"
            " WHERE deleted = 0 AND status IN ('active', 'deactivated')",
        )
    return found
