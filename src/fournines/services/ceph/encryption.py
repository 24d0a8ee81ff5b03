"""The keys of encrypted OSDs: network-bound disk encryption with Tang and Clevis.

Each monitor's host runs Tang. A storage host has its disks' key only sealed to the other hosts' Tang servers, of which
any one unseals it. An OSD needs a majority of the monitors anyway, so this adds no dependency. Ceph's own scheme does
not fit: it keeps keys in the monitors' store, which is usually on the storage hosts themselves.
"""

from __future__ import annotations

import base64
import hashlib
import json
from collections.abc import Iterable

from fournines.model.cloud import Cloud, Host
from fournines.model.derived import per_cloud
from fournines.model.ports import Port
from fournines.model.protocols import ConfigError
from fournines.model.resources import Directory, File, Resource, Unit
from fournines.model.steps import Command, Step
from fournines.services.ceph import cluster as ceph
from fournines.services.ceph.onhost.ceph_luks import SEALED
from fournines.services.render import daemon, ini, unit
from fournines.state import Vault

PORT = Port(7500, reach="links")
SERVER_PACKAGES = ("tang",)
CLIENT_PACKAGES = ("clevis", "cryptsetup-bin", "dmsetup")
_KEYS = "/etc/ceph/fournines-tang"
_USER = "_tang"
_OPERATIONS = {"ECMR": ["deriveKey"], "ES512": ["sign", "verify"]}


@per_cloud
def hosts(cloud: Cloud) -> tuple[Host, ...]:
    """Those with an encrypted disk."""
    return tuple(host for host in cloud.hosts if any(disk.encrypted for disk in host.disks))


def _servers(cloud: Cloud, host: Host) -> list[Host]:
    return [each for each in cloud.services["ceph"].hosts if each.name != host.name]


def validate(cloud: Cloud) -> Iterable[ConfigError]:
    for host in hosts(cloud):
        if not _servers(cloud, host):
            text = f"hosts.{host.name}: encrypted disks need a Ceph monitor on another host, which holds their key"
            yield ConfigError(("hosts", host.name, "disks"), text)


def _address(cloud: Cloud, server: Host) -> str:
    return f"{server.addresses[ceph.network(cloud)]}:{PORT.number}"


def server_resources(cloud: Cloud, host: Host, vault: Vault) -> Iterable[Resource]:
    if not hosts(cloud):
        return
    yield Unit(name="tangd.socket", masked=True, enabled=None, running=None)
    yield Directory(path=_KEYS)
    for algorithm in _OPERATIONS:
        yield File.private(f"{_KEYS}/{algorithm}.jwk", json.dumps(_jwk(vault, host, algorithm)), _USER)
    service = {"ExecStart": f"-/usr/libexec/tangd {_KEYS}", "User": _USER, "RuntimeMaxSec": "60"}
    service |= {"StandardInput": "socket", "StandardError": "journal"}
    content = unit("Tang", unit=[("CollectMode", "inactive-or-failed")], service=service.items(), wanted_by=None)
    yield File(path="/etc/systemd/system/fournines-tang@.service", content=content)
    socket = {"ListenStream": _address(cloud, host), "FreeBind": True, "Accept": True}
    yield from daemon("fournines-tang.socket", ini({"Socket": socket, "Install": {"WantedBy": "sockets.target"}}))


def steps(cloud: Cloud, vault: Vault) -> Iterable[Step]:
    """Sealing contacts no server, so a dead one does not block it."""
    for host in hosts(cloud):
        servers = {
            f"http://{_address(cloud, each)}": {k: v for k, v in _jwk(vault, each, "ECMR").items() if k != "d"}
            for each in _servers(cloud, host)
        }
        digest = hashlib.sha256(json.dumps(servers).encode()).hexdigest()
        request = {"servers": servers, "digest": digest, "key": vault.key(f"luks {host.name}").hex()}
        yield Step(
            name="seal the disks' key",
            host=host.name,
            when="before",
            done=Command(awaits="the key to be sealed to the monitors' hosts", argv=("grep", "-qs", digest, SEALED)),
            run=Command.python("ceph_luks.py", request=request, secret=True, timeout=120),
        )


def _jwk(vault: Vault, server: Host, algorithm: str) -> dict[str, object]:
    """A private key in the format of RFC 7518. It comes from the vault, so a reinstalled server has it again."""
    from cryptography.hazmat.primitives.asymmetric import ec

    private = int.from_bytes(vault.key(f"tang {server.name} {algorithm}", 65))
    public = ec.derive_private_key(private, ec.SECP521R1()).public_key().public_numbers()
    numbers = {"d": private, "x": public.x, "y": public.y}
    encoded = {name: base64.urlsafe_b64encode(value.to_bytes(66)).decode() for name, value in numbers.items()}
    return {"kty": "EC", "crv": "P-521", "alg": algorithm, "key_ops": _OPERATIONS[algorithm], **encoded}
