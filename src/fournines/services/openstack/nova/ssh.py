"""SSH between compute hosts, which Nova needs for resize and cold migration, even with all disks in Ceph.

A separate sshd, so that the operator's own SSH configuration does not matter and is not changed. It runs as the user
nova, accepts only the other compute hosts' keys, and runs only Nova's file commands (`onhost/nova_ssh_command.py`) for
a guest that is migrating (`migrations.py`). Each host has its own host key and client key, derived from the vault.
"""

from __future__ import annotations

import hmac
from collections.abc import Iterable
from functools import cache

from fournines.model.cloud import Cloud, Host
from fournines.model.derived import per_cloud
from fournines.model.ports import Port
from fournines.model.resources import Directory, File, Resource
from fournines.model.steps import Check, Command
from fournines.model.strategies import LOCAL
from fournines.programs import on_host
from fournines.services.openstack.nova import migrations
from fournines.services.openstack.nova.onhost.nova_ssh_command import INSTANCES, SFTP
from fournines.services.protocols import Networked
from fournines.services.render import daemon, restart_after, run_as, server_unit
from fournines.state import Vault

PORT = 8022
_UNIT = "nova-ssh.service"
_SERVER = "/etc/fournines/nova-ssh"
_CLIENT = "/var/lib/nova/.ssh"
_PROGRAM = "/usr/local/lib/fournines/nova_ssh_command.py"


class NovaSsh(Networked):
    name = "nova-ssh"
    part_of = "nova"
    roles = ("compute",)
    strategies = (LOCAL,)
    ports = (Port(PORT, reach="cluster"),)
    # Every host has OpenSSH already. Listing it would exclude it from unattended security updates.
    packages = ("nova-compute-kvm",)
    log_units = (_UNIT,)

    def resources(self, cloud: Cloud, host: Host, vault: Vault) -> Iterable[Resource]:
        master = vault.key(migrations.MASTER_KEY)
        known, authorized = _peer_files(cloud, master)
        yield Directory(path=_CLIENT, owner="nova", group="nova", mode=0o700)
        yield File(path=f"{_CLIENT}/config", content=_CLIENT_CONFIG)
        yield _private_key(f"{_CLIENT}/id_ed25519", master, f"client {host.name}")
        yield File(path=f"{_CLIENT}/known_hosts", content=known)
        yield Directory(path=_SERVER)
        yield _private_key(f"{_SERVER}/host_key", master, f"host {host.name}")
        yield File(path=f"{_SERVER}/authorized_keys", content=authorized)
        yield File(path=f"{_SERVER}/sshd_config", content=_server_config(host))
        yield File(path=_PROGRAM, content=on_host("nova_ssh_command.py"))
        yield from migrations.gate(cloud, vault)
        yield from daemon(_UNIT, _unit(), f"{_SERVER}/sshd_config", f"{_SERVER}/host_key")

    def health(self, cloud: Cloud, host: Host) -> Check:
        as_nova = ("setpriv", "--reuid=nova", "--regid=nova", "--clear-groups")
        return Command(awaits="Nova's sshd to accept its key", argv=(*as_nova, "ssh", host.management, "true"))


@per_cloud
def _peer_files(cloud: Cloud, master: bytes) -> tuple[str, str]:
    """known_hosts and authorized_keys."""
    peers = cloud.services[NovaSsh.name].hosts
    known = (
        f"[{peer.management}]:{PORT},[{peer.name}]:{PORT} {_key_pair(master, f'host {peer.name}')[1]}\n"
        for peer in peers
    )
    authorized = (
        f'restrict,from="{peer.management}" {_key_pair(master, f"client {peer.name}")[1]} {peer.name}\n'
        for peer in peers
    )
    return "".join(known), "".join(authorized)


@cache
def _key_pair(master: bytes, name: str) -> tuple[str, str]:
    """(private key, public key). PKCS #8, because OpenSSH's own format has random bytes and would differ each time."""
    from cryptography.hazmat.primitives.asymmetric.ed25519 import Ed25519PrivateKey
    from cryptography.hazmat.primitives.serialization import Encoding, NoEncryption, PrivateFormat, PublicFormat

    key = Ed25519PrivateKey.from_private_bytes(hmac.digest(master, name.encode(), "sha256"))
    private = key.private_bytes(Encoding.PEM, PrivateFormat.PKCS8, NoEncryption())
    return private.decode(), key.public_key().public_bytes(Encoding.OpenSSH, PublicFormat.OpenSSH).decode()


def _private_key(path: str, master: bytes, name: str) -> File:
    return File.private(path, _key_pair(master, name)[0], "nova")


_CLIENT_CONFIG = f"""\
Port {PORT}
BatchMode yes
StrictHostKeyChecking yes
UpdateHostKeys no
GlobalKnownHostsFile /dev/null
IdentityFile {_CLIENT}/id_ed25519
IdentitiesOnly yes
ConnectTimeout 20
ServerAliveInterval 15
"""


def _server_config(host: Host) -> str:
    return f"""\
ListenAddress {host.management}:{PORT}
HostKey {_SERVER}/host_key
AuthorizedKeysFile {_SERVER}/authorized_keys
AuthenticationMethods publickey
AllowUsers nova
PidFile none
DisableForwarding yes
PermitTTY no
PermitUserRC no
PerSourcePenalties no
LogLevel ERROR
Subsystem sftp {SFTP}
ForceCommand /usr/bin/python3 -IS {_PROGRAM}
"""


def _unit() -> str:
    hidden = ("/etc/nova", "/etc/ceph", "/run/libvirt", _CLIENT, "/proc")
    return server_unit(
        "SSH for Nova's resize and cold migration",
        ("Type", "exec"),
        *run_as("nova"),
        ("ExecStart", f"/usr/sbin/sshd -D -e -f {_SERVER}/sshd_config"),
        # SFTP cannot be limited to a folder without root, so the sandbox does that. /proc leads to the root folder
        # of nova-compute, which runs as the same user.
        ("NoNewPrivileges", "yes"),
        ("ProtectSystem", "strict"),
        ("ProtectHome", "yes"),
        ("ReadWritePaths", INSTANCES),
        ("InaccessiblePaths", " ".join(f"-{path}" for path in hidden)),
        # A running disk copy survives a restart.
        ("KillMode", "process"),
        *restart_after("1"),
    )
