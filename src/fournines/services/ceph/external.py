"""A Ceph that somebody else operates. Its administrator creates the pools and users; nines only tries them.

Services ask for pools and users by the names that they have in the cloud's own Ceph, such as `vms` and `nova`.
"""

from __future__ import annotations

import base64
import binascii
import os
import struct
from collections.abc import Iterable, Mapping
from pathlib import Path
from typing import NamedTuple

from fournines.errors import SpecError
from fournines.model.cloud import Cloud, Host
from fournines.model.protocols import ConfigError
from fournines.model.steps import Command, PreflightCheck, Step
from fournines.services.ceph.onhost.ceph_same_cluster import EXTERNAL
from fournines.services.ceph.options import is_external, options
from fournines.services.openstack import cinder_backends
from fournines.services.render import IniValue, ini

REQUIRED = ("fsid", "monitors", "users")
BLOCKLISTER = "instance-ha"
BLOCKLIST_CAP = "allow r, allow command 'osd blocklist'"
_AES = 1
_USERS = ("services", "ceph", "users")


class User(NamedTuple):
    name: str
    """Without `client.`."""
    key_file: str
    entry: str
    """The key under `users` that describes it."""


def users(cloud: Cloud) -> Mapping[str, User]:
    """Our name for a user -> the user. Empty with the cloud's own Ceph."""
    if not is_external(cloud):
        return {}
    stated = options(cloud).users
    found = {str(entry): User(user.name or entry, user.key_file, entry) for entry, user in stated.items()}
    return dict.fromkeys(("cinder-backup", "nova"), found["cinder"]) | found if "cinder" in found else found


def user_name(cloud: Cloud, user: str) -> str:
    """The name that one of our users has in the cloud's Ceph, external or not."""
    return found.name if (found := users(cloud).get(user)) else user


def pool_name(cloud: Cloud, pool: str) -> str:
    """The name that one of our pools has in the cloud's Ceph, external or not."""
    return next((name for ours, name in options(cloud).pools.items() if ours == pool), pool)


def key(user: User) -> str:
    """Raises SpecError if the key file is missing, or holds no key that Ceph 18 can use."""

    def unusable(why: str, remedy: str) -> SpecError:
        message = f"services.ceph.users.{user.entry}.key_file: {user.key_file} {why}"
        return SpecError(message, remedy, code="CEPH-KEY-UNUSABLE")

    remedy = f"write only the output of `ceph auth get-key client.{user.name}` to it"
    try:
        text = Path(user.key_file).expanduser().read_text(encoding="ascii").strip()
        raw = base64.b64decode(text, validate=True)
        kind, _, _, length = struct.unpack_from("<hiih", raw)
    except OSError as error:
        raise unusable(f"cannot be read: {error.strerror}", remedy) from None
    except (UnicodeError, binascii.Error, struct.error):
        raise unusable("is not a cephx key", remedy) from None
    if len(raw) != 12 + length or length < 16:
        raise unusable("is not a cephx key", remedy)
    if kind != _AES:
        why = f"has a key of type {kind}, such as aes256k, which Debian's Ceph 18 cannot read"
        raise unusable(why, f"ask Ceph's administrator for a key of the type aes for client.{user.name}")
    return text


def conf(cloud: Cloud, client: Mapping[str, IniValue]) -> str:
    """ceph.conf, with these options for all clients."""
    chosen = options(cloud)
    # Services may share a Ceph user, but each reads its own keyring: a client takes the first that it can open.
    keyrings: dict[str, list[str]] = {}
    for ours, user in sorted(users(cloud).items()):
        keyrings.setdefault(user.name, []).append(keyring_path(ours))
    sections: dict[str, Mapping[str, IniValue]] = {
        "global": {"fsid": str(chosen.fsid), "mon_host": chosen.monitors, "ms_client_mode": "secure crc"},
        # Format 2 lets an image or snapshot be deleted while it has clones.
        "client": {**client, "rbd_default_clone_format": 2},
        **{f"client.{name}": {"keyring": paths} for name, paths in keyrings.items()},
    }
    return EXTERNAL + ini(sections)


def keyring_path(user: str) -> str:
    return f"/etc/ceph/ceph.client.{user}.keyring"


def clients(cloud: Cloud) -> tuple[Host, ...]:
    return tuple(host for host in cloud.hosts if host.roles & {"control", "compute"})


def _access(cloud: Cloud) -> Mapping[str, tuple[list[str], list[str]]]:
    """Our name for a user -> (the pools that it must write, those that it must read)."""
    images, vms, backups = (pool_name(cloud, pool) for pool in ("images", "vms", "backups"))
    volumes = [rbd.pool for rbd in cinder_backends.in_own_ceph(cloud).values()]
    return {
        "glance": ([images], []),
        "cinder": (volumes, [images]),
        "cinder-backup": ([backups], []),
        "nova": ([vms], [images]),
        BLOCKLISTER: ([], []),
    }


def grant(cloud: Cloud, name: str) -> str:
    """The administrator's command that gives a Ceph user all that this cloud needs of it."""
    ours = [each for each, user in users(cloud).items() if user.name == name]
    writes = dict.fromkeys(pool for each in ours for pool in _access(cloud)[each][0])
    reads = dict.fromkeys(pool for each in ours for pool in _access(cloud)[each][1] if pool not in writes)
    own = ", ".join(f"profile rbd pool={pool}" for pool in writes)
    caps = {
        "mon": ", ".join([*(["profile rbd"] if writes else []), *([BLOCKLIST_CAP] if BLOCKLISTER in ours else [])]),
        "osd": ", ".join([own, *(f"profile rbd-read-only pool={pool}" for pool in reads)]),
        "mgr": own,
    }
    return f"ceph auth caps client.{name} " + " ".join(f'{kind} "{cap}"' for kind, cap in caps.items() if cap)


def _trial(cloud: Cloud, mode: str, names: Iterable[str]) -> tuple[Command, str]:
    """A run of `ceph_access.py` for these of our users, and the remedy for its failure."""
    chosen, access = options(cloud), _access(cloud)
    tried = {ours: users(cloud)[ours] for ours in names}
    wanted = [
        {
            "name": user.name,
            "key": key(user),
            "writes": access[ours][0],
            "reads": access[ours][1],
            "blocklists": cloud.vip if ours == BLOCKLISTER else None,
        }
        for ours, user in tried.items()
    ]
    command = Command.python(
        "ceph_access.py",
        mode,
        awaits="access to the external Ceph",
        timeout=25,
        flags="-c",
        request={"fsid": chosen.fsid, "mon_host": ",".join(chosen.monitors), "users": wanted},
    )
    pools = [f"ceph osd pool create {pool}; rbd pool init {pool}" for ours in tried for pool in access[ours][0]]
    grants = dict.fromkeys(grant(cloud, user.name) for user in tried.values())
    asked = "; ".join([*pools, *grants])
    return command, f"check services.ceph and the key files, or ask Ceph's administrator for: {asked}"


def access_step(cloud: Cloud, service: str, names: Iterable[str]) -> Step:
    """The step that stops a first deployment, where preflight had no Ceph client yet, unless these users work."""
    command, remedy = _trial(cloud, "works", names)
    host = cloud.services[service].hosts[0].name
    name = f"try the Ceph users of {service}"
    return Step(name=name, host=host, when="before", done=command, run=command, remedy=remedy, advisory=True)


def preflight_checks(cloud: Cloud) -> Iterable[PreflightCheck]:
    unreachable = Command.python("ceph_unreachable.py", *options(cloud).monitors)
    for host in clients(cloud):
        remedy = "correct services.ceph.monitors, or open a route to the monitors and to the OSDs' ports 6800 to 7568"
        yield PreflightCheck(host=host.name, found=unreachable, remedy=remedy, advisory=True)
    for ours in users(cloud):
        command, remedy = _trial(cloud, "refused", [ours])
        yield PreflightCheck(host=cloud.having("control")[0].name, found=command, remedy=remedy)


def validate(cloud: Cloud) -> Iterable[ConfigError]:
    """For a cloud file that is meant to be built. Key files are read only if they exist."""
    chosen, found = options(cloud), users(cloud)
    for name in ("role", "classes", "pool_classes", "stored_gigabytes"):
        if getattr(chosen, name):
            yield ConfigError(("services", "ceph", name), f"services.ceph.{name}: not with `strategy: external`")
    if not any(getattr(chosen, name) for name in REQUIRED):
        return
    for host in cloud.having("storage"):
        text = f"hosts.{host.name}.roles: with an external Ceph no host has the role storage; remove it and its disks"
        yield ConfigError(("hosts", host.name, "roles"), text)
    for name in ("glance", "cinder") if found else ():
        if name not in found:
            yield ConfigError(_USERS, f"services.ceph.users.{name} is required, such as `{name}: {{key_file: PATH}}`")
    if (name := user_name(cloud, "cinder")) != "cinder" and name in _access(cloud):
        text = f"services.ceph.users.cinder.name: {name} is reserved for another service's keyring; use another user"
        yield ConfigError((*_USERS, "cinder", "name"), text)
    for user in dict.fromkeys(found.values()):
        try:
            if os.path.exists(os.path.expanduser(user.key_file)):
                key(user)
        except SpecError as error:
            yield ConfigError((*_USERS, user.entry, "key_file"), f"{error.message}; {error.remedy}")
