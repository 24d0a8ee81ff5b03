"""What a restore will lose, and what the restored databases and the hosts disagree on."""

from __future__ import annotations

import json
import re
from collections.abc import Collection, Iterable, Mapping, Sequence
from dataclasses import dataclass

from fournines.model.steps import Command
from fournines.ops.maintain.site import Site
from fournines.ops.restore.guests import Domain
from fournines.services.ceph import cluster as ceph
from fournines.services.openstack import cinder_backends
from fournines.services.openstack.common import database

_NEUTRON = "neutron.standardattributes WHERE resource_type ="
_CREATED = {
    "guests": "nova.instances WHERE deleted = 0",
    "volumes": "cinder.volumes WHERE deleted = 0",
    "snapshots": "cinder.snapshots WHERE deleted = 0",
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
_UUID = r"[0-9a-f]{8}(?:-[0-9a-f]{4}){3}-[0-9a-f]{12}"


@dataclass(frozen=True, slots=True)
class Difference:
    kind: str
    """guest, port, attachment, volume or image."""
    id: str
    exists: bool
    """True: it exists, and the database does not know it. False: the reverse."""
    detail: str


def select(site: Site, host: str, query: str) -> list[list[str]]:
    """Raises HostError."""
    command = Command(awaits="", argv=("mariadb", "-N", "-B"), stdin=query, timeout=600)
    return [line.split("\t") for line in site.run(host, command).split("\n")[:-1]]


def created_since(site: Site, host: str, time: str) -> dict[str, int]:
    """Kind -> how many were created after that time. Omits kinds with none, or whose table cannot be read."""
    queries = (f"SELECT '{kind}', COUNT(*) FROM {rows} AND created_at > '{time}';\n" for kind, rows in _CREATED.items())
    command = Command(awaits="", argv=("sh", "-c", "mariadb -N -B --force; true"), stdin="".join(queries), timeout=600)
    counts = (line.split("\t") for line in site.run(host, command).splitlines())
    return {kind: int(count) for kind, count in counts if int(count)}


def compare(
    kind: str, actual: Mapping[str, str], known: Mapping[str, str], optional: Collection[str] = ()
) -> list[Difference]:
    """Both map an ID to a description. `optional`: known IDs that need not exist. Pure."""
    unknown = [Difference(kind, key, True, actual[key]) for key in sorted(actual.keys() - known.keys())]
    missing = sorted(known.keys() - actual.keys() - {*optional})
    return unknown + [Difference(kind, key, False, known[key]) for key in missing]


def find(site: Site, domains: Sequence[Domain]) -> list[Difference]:
    """Raises HostError."""
    cloud = site.cloud

    def against(kind: str, actual: Mapping[str, str], query: str, *cells: str) -> list[Difference]:
        """The query's columns: ID, description, whether it must exist."""
        rows = [row for cell in (None, *cells) for row in select(site, database.hosts(cloud, cell)[0].name, query)]
        return compare(kind, actual, {row[0]: row[1] for row in rows}, {row[0] for row in rows if row[2] != "1"})

    found: list[Difference] = []
    if "nova" in cloud.services:
        placed = "host IS NOT NULL AND vm_state != 'error'"
        guests = f"SELECT uuid, display_name, {placed} FROM nova.instances WHERE deleted = 0"
        found += against("guest", {each.id: f"on {each.host}" for each in domains}, guests, *cloud.cells)
        ports = (
            "SELECT p.mac_address, CONCAT(p.id, ' of guest ', p.device_id), b.vif_type != 'unbound'"
            " FROM neutron.ports p JOIN neutron.ml2_port_bindings b ON b.port_id = p.id AND b.status = 'ACTIVE'"
            " WHERE p.device_owner LIKE 'compute:%' AND b.vnic_type = 'normal'"
        )
        found += against("port", {mac: f"of guest {each.id}" for each in domains for mac in each.macs}, ports)
    if "cinder" in cloud.services:
        attached = {f"{volume}:{each.id}": "volume:guest" for each in domains for volume in each.volumes}
        attachments = (
            "SELECT CONCAT(volume_id, ':', instance_uuid), 'volume:guest', attach_status = 'attached'"
            " FROM cinder.volume_attachment WHERE deleted = 0 AND instance_uuid IS NOT NULL"
        )
        found += against("attachment", attached, attachments)
    if "cinder" in cloud.services and (backends := cinder_backends.in_own_ceph(cloud)):
        pools = {each.pool: each.user for each in backends.values()}
        own = f"SUBSTRING_INDEX(SUBSTRING_INDEX(host, '#', 1), '@', -1) IN ({', '.join(map(repr, backends))})"
        volumes = (
            f"SELECT COALESCE(_name_id, id), COALESCE(display_name, ''), {own} AND status != 'error'"
            " FROM cinder.volumes WHERE deleted = 0"
        )
        found += against("volume", dict(_rbd_images(site, "cinder", pools, "volume-")), volumes)
    if "glance" in cloud.services and ceph.used(cloud):
        images = "SELECT id, COALESCE(name, ''), status = 'active' FROM glance.images WHERE deleted = 0"
        found += against(
            "image", dict(_rbd_images(site, "glance", {ceph.pool_name(cloud, "images"): "glance"})), images
        )
    return found


def _rbd_images(site: Site, service: str, pools: Mapping[str, str], prefix: str = "") -> Iterable[tuple[str, str]]:
    """(ID, place) of the images in these pools, each listed with its Ceph user."""
    for pool, user in pools.items():
        command = Command(awaits="", argv=_rbd_ls(site, pool, user), timeout=300)
        for name in json.loads(site.run(site.cloud.services[service].hosts[0].name, command)):
            if found := re.fullmatch(f"{prefix}({_UUID})", name):
                yield found[1], f"in the pool {pool}"


def _rbd_ls(site: Site, pool: str, user: str) -> tuple[str, ...]:
    login = (f"--id={ceph.login(site.cloud, site.vault, user)}", f"--keyring={ceph.keyring_of(site.vault, user)}")
    return ("rbd", *login, "ls", "--format=json", f"--pool={pool}")
