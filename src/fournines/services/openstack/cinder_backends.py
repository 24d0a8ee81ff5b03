"""The backends under `services.cinder.backends`: their validation, and what each needs on the hosts and in Ceph.

An RBD backend uses the cloud's own Ceph unless its `rbd_ceph_conf` or `rbd_cluster_name` names another cluster. For an
external cluster the operator provides the configuration file, the keyring and the libvirt secret.
"""

from __future__ import annotations

import re
from collections.abc import Collection, Iterable, Mapping
from typing import NamedTuple, cast

from fournines.model.cloud import Cloud
from fournines.model.protocols import ConfigError
from fournines.model.strategies import ACTIVE_ACTIVE
from fournines.services.ceph.onhost.ceph_rules import class_pool
from fournines.services.ceph.options import is_external, options, used

Backend = Mapping[str, str]

CEPH = "ceph"
"""Name of the backend that every cloud with Ceph has."""
CLASS_PREFIX = "ceph-class-"
"""The backend of a device class has this name, followed by the class."""
_DRIVERS = "cinder.volume.drivers."
RBD = f"{_DRIVERS}rbd.RBDDriver"
NFS = f"{_DRIVERS}nfs.NfsDriver"
_LVM = f"{_DRIVERS}lvm.LVMVolumeDriver"
_OWN_CONF = "/etc/ceph/ceph.conf"
_ACTIVE_ACTIVE = (
    *("ceph", "lightos", "netapp", "pure", "rbd", "solidfire", "yadro"),
    *(f"dell_emc.{name}" for name in ("powerflex", "powermax", "powerstore", "vmax", "vxflexos")),
)
"""Modules of Cinder 26 with a driver that sets `SUPPORTS_ACTIVE_ACTIVE`. Other drivers refuse to start in a cluster."""
_RESERVED_SECTIONS = re.compile(
    r"default|backend|backend_defaults|coordination|database|keystone_authtoken|nova|service_user|oslo_.*", re.I
)
_RESERVED_USERS = re.compile(r"(client|rgw)\..*|admin|cinder-backup|glance|instance-ha|nova")
_NAME = re.compile(r"[A-Za-z0-9_][A-Za-z0-9_.-]*")
_UUID = re.compile(r"[0-9a-f]{8}(-[0-9a-f]{4}){3}-[0-9a-f]{12}")


class Rbd(NamedTuple):
    """A backend in the cloud's own Ceph."""

    pool: str
    user: str
    secret_uuid: str | None
    """From the cloud file, if set there."""


def configured(cloud: Cloud) -> Mapping[str, Backend]:
    """The backends in the cloud file, by name."""
    cinder = cloud.services.get("cinder")
    return cast("Mapping[str, Backend]", cinder.options.get("backends", {}) if cinder else {})


def in_own_ceph(cloud: Cloud) -> Mapping[str, Rbd]:
    """The backends in the Ceph of `services.ceph` by name, including the default one and those of device classes."""
    if not used(cloud):
        return {}
    chosen = options(cloud)
    classes = {f"{CLASS_PREFIX}{name}": Rbd(class_pool(name), "cinder", None) for name in chosen.classes}
    return {
        name: Rbd(
            each.get("rbd_pool", chosen.pools.get("volumes", "volumes") if name == CEPH else "rbd"),
            "cinder" if is_external(cloud) else each.get("rbd_user", "cinder"),
            each.get("rbd_secret_uuid", "").lower() or None,
        )
        for name, each in {CEPH: {"volume_driver": RBD}, **configured(cloud)}.items()
        if each["volume_driver"] == RBD
        and each.get("rbd_ceph_conf", _OWN_CONF) == _OWN_CONF
        and each.get("rbd_cluster_name", "ceph") == "ceph"
    } | classes


def packages(cloud: Cloud) -> tuple[str, ...]:
    """Packages that controllers and compute hosts need to mount volumes."""
    drivers = (f"{each['volume_driver']} {each.get('netapp_storage_protocol')}" for each in configured(cloud).values())
    return ("nfs-common",) if any("nfs" in each.lower() for each in drivers) else ()


def operator_files(cloud: Cloud) -> Iterable[tuple[str, str]]:
    """Files that backends read and that the operator must provide: (cloud-file key, path)."""
    own = in_own_ceph(cloud)
    for name, each in configured(cloud).items():
        key = {RBD: "rbd_ceph_conf", NFS: "nfs_shares_config"}.get(each["volume_driver"], "")
        # oslo.config expands `$state_path` and the like.
        if name not in own and "nas_host" not in each and (path := each.get(key)) and "$" not in path:
            yield f"services.cinder.backends.{name}.{key}", path


def validate(cloud: Cloud, taken_pools: Collection[str]) -> Iterable[ConfigError]:
    """Validates the backends. `taken_pools` are the pools of other services."""
    own = in_own_ceph(cloud)
    for name, each in configured(cloud).items():
        found = [*_syntax(name, each), *_driver(cloud, each)]
        if name in own:
            found += _own_rbd(own[name], own.values(), taken_pools)
            if "rbd_user" in each and is_external(cloud) and cloud.services["ceph"].built:
                found.append(("rbd_user", "omit it: backends in the external Ceph use services.ceph.users.cinder"))
        elif each["volume_driver"] == RBD and not each.get("rbd_user"):
            found.append(("", "rbd_user is required for an external Ceph: without it no guest can attach a volume"))
        elif each["volume_driver"] == NFS:
            found += _nfs(each)
        for key, text in found:
            loc = ("services", "cinder", "backends", name, *([key] if key else []))
            yield ConfigError(loc, f"{'.'.join(loc)}: {text}")


def _syntax(name: str, backend: Backend) -> Iterable[tuple[str, str]]:
    if not _NAME.fullmatch(name):
        yield "", "use only letters, digits and _ . - in a backend's name"
    elif name.startswith(CLASS_PREFIX):
        yield "", f"names that begin with {CLASS_PREFIX} are for services.ceph.classes; rename the backend"
    elif _RESERVED_SECTIONS.fullmatch(name):
        yield "", "cinder.conf already has a section of that name; rename the backend"
    for key, value in backend.items():
        if not _NAME.fullmatch(key) or not value.isprintable():
            yield key, "a cinder.conf option needs a name without spaces and a single-line value"


def supports_active_active(driver: str) -> bool:
    """An out-of-tree driver is taken to."""
    return not driver.startswith(_DRIVERS) or driver.startswith(tuple(f"{_DRIVERS}{m}." for m in _ACTIVE_ACTIVE))


def _driver(cloud: Cloud, backend: Backend) -> Iterable[tuple[str, str]]:
    driver, cinder = backend["volume_driver"], cloud.services["cinder"]
    if not re.fullmatch(r"\w+(\.\w+)+", driver):
        yield "volume_driver", f"{driver!r} is not the full name of a driver class, such as {NFS}"
    elif driver == _LVM and len(cinder.hosts) > 1:
        yield "volume_driver", "LVM volumes are local to one host, but cinder-volume runs on several; use RBD or NFS"
    elif cinder.strategy == ACTIVE_ACTIVE and not supports_active_active(driver):
        remedy = "set services.cinder.strategy: active-backup (only possible while the cloud has no volumes)"
        yield "volume_driver", f"Cinder does not support active-active with this driver; {remedy}"


def _own_rbd(rbd: Rbd, every: Iterable[Rbd], taken_pools: Collection[str]) -> Iterable[tuple[str, str]]:
    for key, value in (("rbd_pool", rbd.pool), ("rbd_user", rbd.user)):
        if not _NAME.fullmatch(value):
            yield key, f"{value!r}: use only letters, digits and _ . -, and begin with a letter or digit"
    if rbd.pool in taken_pools:
        yield "rbd_pool", f"{rbd.pool} is another service's pool; name a new pool, which will be created"
    if _RESERVED_USERS.fullmatch(rbd.user):
        yield "rbd_user", f"{rbd.user} is reserved; omit rbd_user, or name a new user without 'client.'"
    if rbd.secret_uuid and not _UUID.fullmatch(rbd.secret_uuid):
        yield "rbd_secret_uuid", "not a UUID; omit it to have one generated"
    elif rbd.secret_uuid and any(other.secret_uuid == rbd.secret_uuid and other.user != rbd.user for other in every):
        yield "rbd_secret_uuid", "a backend with another rbd_user has this UUID; omit it to have one generated"


def _nfs(backend: Backend) -> Iterable[tuple[str, str]]:
    host, path = backend.get("nas_host"), backend.get("nas_share_path")
    if host and path and not path.startswith("/"):
        yield "nas_share_path", "must be the export's absolute path, such as /export/volumes"
    elif not (host and path) and not backend.get("nfs_shares_config"):
        yield "", "set nas_host and nas_share_path, or set nfs_shares_config to a file that lists the exports"
