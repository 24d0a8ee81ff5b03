"""Closes a compute host's libvirtd and QEMU's migration ports to all hosts but those with a grant.

    migration_gate.py set     replaces the grants by those on standard input; nova-compute runs it through sudo
    migration_gate.py load    loads the rules again, at boot and after a firewall has flushed them

The grants are in /run. They outlast any daemon's restart, so that no migration is cut off, but not a boot.
"""

import fcntl
import json
import subprocess
import sys
from collections.abc import Collection
from ipaddress import IPv4Address
from pathlib import Path
from typing import Literal, NamedTuple

from fournines.atomic import write_atomic

PROGRAM = "/usr/local/lib/fournines/migration_gate.py"
SET = ("/usr/bin/python3", "-IS", PROGRAM, "set")
PEERS = "/etc/fournines/migration-peers.json"
"""`key`: verifies orders. `addresses`: those of each compute host."""
GRANTS = Path("/run/fournines-migration-grants.json")
TABLE = "inet fournines-migrations"
LIBVIRT_PORT = 16514
QEMU_PORTS = (49152, 49215)

Access = Literal["libvirt", "write", "read"]
"""libvirt: for the source of a live migration. write: the guest's folder, for the source of a cold one.
read: that folder and the image cache, for a destination, which copies an image that Glance no longer has."""


class Grant(NamedTuple):
    migration: str
    guest: str
    peer: str
    addresses: "list[str]"
    access: Access


def stored() -> "list[Grant] | None":
    """None while the nova-compute of an earlier release runs, which grants nothing. The host then admits every peer."""
    try:
        return [Grant(*each) for each in json.loads(GRANTS.read_text(encoding="utf-8"))]
    except FileNotFoundError:
        return None


def rules(grants: "Collection[Grant]") -> str:
    """A connection to libvirtd ends with its grant. Of QEMU's ports only new connections are refused, because outgoing
    ones use the same numbers."""
    peers = sorted({IPv4Address(each) for grant in grants if grant.access == "libvirt" for each in grant.addresses})
    lines = [
        f"table {TABLE}",
        f"delete table {TABLE}",
        f"table {TABLE} {{",
        "chain input {",
        # After the host's firewall, which silently drops strangers.
        "type filter hook input priority filter + 1; policy accept;",
        "iif lo accept",
        *(f"ip saddr {each} accept" for each in peers),
        f"tcp dport {LIBVIRT_PORT} counter reject with tcp reset",
        f"tcp dport {QEMU_PORTS[0]}-{QEMU_PORTS[1]} tcp flags & (syn | ack) == syn counter reject with tcp reset",
        "}",
        "}",
    ]
    return "\n".join(lines) + "\n"


def enforce(grants: "list[Grant]") -> None:
    subprocess.run(["/usr/sbin/nft", "-f", "-"], input=rules(grants), text=True, check=True, timeout=30)
    write_atomic(GRANTS, json.dumps(grants), 0o644)
    # Whatever umask sudo has passed on: Nova's sshd reads it.
    GRANTS.chmod(0o644)


def load() -> None:
    grants = stored()
    if grants is not None or not _nova_runs():
        enforce(grants or [])


def _nova_runs() -> bool:
    return subprocess.run(["systemctl", "is-active", "--quiet", "nova-compute.service"], check=False).returncode == 0


if __name__ == "__main__":
    with open(f"{GRANTS}.lock", "w") as lock:
        fcntl.flock(lock, fcntl.LOCK_EX)
        if sys.argv[1] == "set":
            enforce([Grant(*each) for each in json.load(sys.stdin)])
        else:
            load()
