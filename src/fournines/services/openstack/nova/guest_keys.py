"""The Ceph keys with which guests open their disks, as libvirt secrets.

QEMU keeps the key that it started with. After a rotation, a libvirt hook gives the current one to each guest that is
live-migrated or resumed: Nova would copy the old user of an ephemeral disk.
"""

from __future__ import annotations

from collections.abc import Iterable, Mapping
from typing import NamedTuple

from fournines.model.cloud import Cloud
from fournines.model.resources import Absent, Directory, File, Resource
from fournines.services.ceph import cluster as ceph
from fournines.services.openstack import cinder_backends
from fournines.state import Vault

_SECRETS = "/etc/libvirt/secrets"
_HOOKS = "/etc/libvirt/hooks/qemu.d"


class Key(NamedTuple):
    user: str
    """Of one generation, without `client.`."""
    uuid: str
    """Of its libvirt secret."""


def current(vault: Vault, user: str, stated: str | None = None) -> Key:
    """The key that new guests get. `stated`: the UUID in the cloud file, which applies to the first generation."""
    return _key(vault, user, stated, vault.generations("ceph").name(user))


def outdated(cloud: Cloud, vault: Vault) -> dict[Key, Key]:
    """Each key that guests got before -> its replacement."""
    return {
        _key(vault, user, stated, name): current(vault, user, stated)
        for user, stated in _users(cloud)
        for name in vault.generations("ceph").older(user)
    }


def resources(cloud: Cloud, vault: Vault) -> Iterable[Resource]:
    """The files that libvirtd loads at start."""
    generations = vault.generations("ceph")
    yield Directory(path=_SECRETS, mode=0o700)
    for key in dict.fromkeys(_key(vault, *each, name) for each in _users(cloud) for name in generations.valid(each[0])):
        yield from _secret(cloud, vault, key)
    retired = {_key(vault, *each, name).uuid for each in _users(cloud) for name in generations.invalid(each[0])}
    yield from (Absent(path=f"{_SECRETS}/{uuid}.{kind}") for uuid in sorted(retired) for kind in ("xml", "base64"))
    if replaced := outdated(cloud, vault):
        yield Directory(path="/etc/libvirt/hooks")
        yield Directory(path=_HOOKS)
        yield File(path=f"{_HOOKS}/fournines", content=hook(replaced), mode=0o755)


def hook(replaced: Mapping[Key, Key]) -> str:
    """A script that edits the domain XML on standard input. The secret is on the line after its user."""
    edits = "".join(
        f"""  /'{old.uuid}'/{{s/username='[^']*'/username='{new.user}'/; s/{old.uuid}/{new.uuid}/}}\n"""
        for old, new in replaced.items()
    )
    head = '#!/bin/sh\n# Written by fournines.\n[ "$2" = migrate ] || [ "$2" = restore ] || exit 0\n'
    return f'{head}exec sed "/<auth username=/{{\n  N\n{edits}}}"\n'


def _users(cloud: Cloud) -> list[tuple[str, str | None]]:
    """(user of the first generation, stated UUID)."""
    backends = cinder_backends.in_own_ceph(cloud).values()
    return [("nova", None), ("cinder", None), *((each.user, each.secret_uuid) for each in backends)]


def _key(vault: Vault, user: str, stated: str | None, name: str) -> Key:
    return Key(name, stated if stated and name == user else ceph.secret_uuid(vault, name))


def _secret(cloud: Cloud, vault: Vault, key: Key) -> Iterable[File]:
    # Each secret needs a unique usage name.
    usage = f"client.{key.user}" + ("" if key.uuid == ceph.secret_uuid(vault, key.user) else f" {key.uuid}")
    definition = (
        f"<secret ephemeral='no' private='yes'><uuid>{key.uuid}</uuid>"
        f"<usage type='ceph'><name>{usage}</name></usage></secret>\n"
    )
    base = f"{_SECRETS}/{key.uuid}"
    yield File(path=f"{base}.xml", content=definition, mode=0o600)
    yield File.private(f"{base}.base64", ceph.client_key(cloud, vault, key.user))
