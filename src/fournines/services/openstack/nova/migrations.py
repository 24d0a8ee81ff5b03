"""A compute host admits another only for a migration between the two that Nova's API has ordered.

nova-api signs the order (`patches/onhost/nova_api.py`). nova-compute verifies it, and grants the peer access until the
migration has ended (`patches/onhost/nova_grants.py`). The firewall and Nova's sshd enforce the grants.
"""

from __future__ import annotations

import hmac
import json
from collections.abc import Iterable

from fournines.model.cloud import Cloud
from fournines.model.derived import per_cloud
from fournines.model.resources import Directory, File, Resource, Unit
from fournines.programs import on_host
from fournines.services.openstack.nova.onhost.migration_gate import PEERS, PROGRAM, SET
from fournines.services.openstack.nova.onhost.migration_orders import SIGNING_KEY, public_key
from fournines.services.render import unit
from fournines.state import Vault

UNIT = "migration-gate.service"
MASTER_KEY = "nova ssh"
_LOAD = f"/usr/bin/python3 -IS {PROGRAM} load"
_NFTABLES_DROP_INS = "/etc/systemd/system/nftables.service.d"


def signing_key(vault: Vault) -> File:
    """For controllers. nova-api reads it for each order."""
    return File.private(SIGNING_KEY, _private_key(vault).hex() + "\n", group="nova")


def gate(cloud: Cloud, vault: Vault) -> Iterable[Resource]:
    """For compute hosts."""
    yield File(path=PROGRAM, content=on_host("migration_gate.py"))
    yield File(path=PEERS, content=_peers(cloud, _private_key(vault)))
    rule = f"nova ALL = (root) NOPASSWD: {' '.join(SET)}\n"
    yield File(path="/etc/sudoers.d/fournines-migrations", content=rule, mode=0o440)
    # Debian's nftables.service flushes all rules when it starts or reloads.
    yield Directory(path=_NFTABLES_DROP_INS)
    restore = f"[Service]\nExecStartPost=-{_LOAD}\nExecReload=-{_LOAD}\n"
    yield File(path=f"{_NFTABLES_DROP_INS}/fournines-migrations.conf", content=restore)
    path = f"/etc/systemd/system/{UNIT}"
    content = unit(
        "Which compute hosts may migrate guests to this one",
        unit=[
            ("After", "nftables.service"),
            ("Before", "libvirtd.service nova-ssh.service nova-compute.service"),
            ("ReloadPropagatedFrom", "fournines-firewall.service"),
        ],
        service=[("Type", "oneshot"), ("RemainAfterExit", "yes"), ("ExecStart", _LOAD), ("ExecReload", _LOAD)],
    )
    yield File(path=path, content=content)
    yield Unit(name=UNIT, reload_reads=(PROGRAM, path))


def _private_key(vault: Vault) -> bytes:
    return hmac.digest(vault.key(MASTER_KEY), b"migration orders", "sha256")


@per_cloud
def _peers(cloud: Cloud, private: bytes) -> str:
    networks = dict.fromkeys(("management", cloud.network("migration").name))
    hosts = cloud.services["nova-compute"].hosts
    addresses = {host.name: [str(host.addresses[name]) for name in networks] for host in hosts}
    return json.dumps({"key": public_key(private).hex(), "addresses": addresses}) + "\n"
