"""What Ceph holds. A restore does not take it back in time, so the restored rows must follow it."""

from __future__ import annotations

import json
import re
from collections.abc import Collection, Mapping
from dataclasses import dataclass, field

from fournines.errors import HostError, NinesError
from fournines.events import Event
from fournines.model.steps import Command
from fournines.ops.facts import MON, OSD, members
from fournines.ops.maintain.site import Site
from fournines.programs import on_host
from fournines.services.ceph import cluster as ceph
from fournines.services.ceph.options import is_external
from fournines.services.openstack import cinder_backends

GIB = 1 << 30
UUID = r"[0-9a-f]{8}(?:-[0-9a-f]{4}){3}-[0-9a-f]{12}"


@dataclass(frozen=True, slots=True)
class Image:
    size: int
    """Bytes."""
    created: float = 0
    snapshots: Mapping[str, tuple[int, int]] = field(default_factory=dict[str, tuple[int, int]])
    """Name -> (bytes, time of creation)."""
    luks: bool = False
    """It is newer than the backup, and begins with a LUKS header."""
    watched: bool = False
    """A client has it open for writing."""


Pool = Mapping[str, Image]


@dataclass(frozen=True, slots=True)
class Inventory:
    since: float
    """The time of the backup."""
    volumes: Mapping[str, Pool | None]
    """By Cinder's RBD backend. None: in another Ceph cluster, which could not be read."""
    backups: Pool | None = None
    """None, here and below: the cloud has no such pool."""
    disks: Pool | None = None
    images: Pool | None = None


def ids(names: Collection[str], prefix: str = "", suffix: str = "") -> dict[str, str]:
    """UUID -> name, for the names that consist of one between these patterns."""
    return {found[1]: name for name in names if (found := re.fullmatch(f"{prefix}({UUID}){suffix}", name))}


def read(site: Site, since: float | None, without: Collection[str] = (), reader: str = "") -> Inventory:
    """With `since` None, only tests the access. `reader`: a Ceph user for all pools. Raises NinesError."""
    cloud, vault = site.cloud, site.vault
    client = _client_host(site, without) if ceph.used(cloud) else None

    def own(service: str, user: str, pool: str) -> Pool | None:
        if service not in cloud.services or not ceph.used(cloud):
            return None
        if client is None:
            return {}
        user = reader or user
        key = ceph.client_key(cloud, vault, vault.generations("ceph").name(user))
        login = {"conf": ceph.CONF, "cluster": "ceph", "user": ceph.login(cloud, vault, user)}
        try:
            return _pool(site, client, pool, since, {**login, "options": {"key": key, "keyring": "/dev/null"}})
        except HostError as error:
            raise _unreadable(f"cannot read the Ceph pool {pool}: {_cause(error)}", "repair Ceph") from None

    backends = cinder_backends.in_own_ceph(cloud).items() if "cinder" in cloud.services else ()
    volumes = {name: own("cinder", each.user, each.pool) for name, each in backends}
    for name, backend in cinder_backends.configured(cloud).items():
        if name not in volumes and backend["volume_driver"] == cinder_backends.RBD:
            volumes[name] = _foreign(site, name, backend, since)
    pools = (("cinder", "cinder-backup", "backups"), ("nova", "nova", "vms"), ("glance", "glance", "images"))
    others = (own(name, user, ceph.pool_name(cloud, pool)) for name, user, pool in pools if ceph.used(cloud))
    return Inventory(since or 0, volumes, *others)


def _client_host(site: Site, without: Collection[str]) -> str | None:
    """A host that is set up for Ceph, as new controllers are not. None if the cloud's own Ceph is not built yet."""
    test = Command.shell('test ! -e "$0" || command -v rbd || true', ceph.CONF, timeout=60)
    for service in ("cinder", "glance", MON, OSD, "nova-compute"):
        for host in members(site.cloud, service):
            if host not in without and site.run(host, test):
                return host
    if is_external(site.cloud):
        raise _unreadable("no host is set up as a client of the external Ceph", "run nines apply")
    return None


def _foreign(site: Site, name: str, backend: cinder_backends.Backend, since: float | None) -> Pool | None:
    login: dict[str, object] = {
        "conf": backend.get("rbd_ceph_conf", ""),
        "cluster": backend.get("rbd_cluster_name", "ceph"),
        "user": backend.get("rbd_user"),
        "options": {},
    }
    try:
        return _pool(site, members(site.cloud, "cinder")[0], backend.get("rbd_pool", "rbd"), since, login)
    except HostError as error:
        site.note("restore", f"cannot read the backend {name}, so its volumes go into maintenance: {_cause(error)}")
        return None


def _pool(site: Site, host: str, pool: str, since: float | None, login: Mapping[str, object]) -> Pool:
    site.observer(Event("wait", "look" if since is None else "restore", f"the images of the pool {pool}", host))
    request = json.dumps({**login, "pool": pool, "since": since})
    command = Command(argv=("python3", "-Wignore", "-c", on_host("rbd_inventory.py")), stdin=request, timeout=3600)
    return {name: Image(**each) for name, each in json.loads(site.run(host, command)).items()}


def _unreadable(message: str, remedy: str) -> NinesError:
    return NinesError(message, f"{remedy}, then run nines restore again", code="RESTORE-CEPH-UNREADABLE")


def _cause(error: HostError) -> str:
    """Without the program's text, which the message quotes."""
    first, *rest = error.message.splitlines()
    return ": ".join((first.partition(": python3")[0], *rest[-1:]))
