"""One state for several operators: some hosts store the vault and the cloud file, encrypted.

A run fetches the newest state with the cloud's lock (`lock.py`), and publishes its own before it changes a host.
"""

from __future__ import annotations

import base64
import contextlib
import getpass
import os
import socket
import time
from collections.abc import Collection, Iterable

from fournines.deploy.transport import get_host, run_parallel
from fournines.hosts import Fleet, run
from fournines.model.cloud import Cloud
from fournines.programs import on_host
from fournines.services.backup.options import recipients
from fournines.state import State, age, snapshot, write_private

_OTHER_HOSTS = 2
"""Hosts besides the controllers, so that the state survives the loss of all those."""


def state_hosts(cloud: Cloud) -> list[str]:
    """The hosts that store the state and hold the lock."""
    others = [host for host in cloud.hosts if "control" not in host.roles]
    return [host.name for host in (*cloud.having("control"), *others[:_OTHER_HOSTS])]


def operator() -> str:
    """Who runs this process, and since when."""
    user = os.environ.get("SUDO_USER") or f"uid {os.getuid()}"
    with contextlib.suppress(KeyError, OSError):
        user = os.environ.get("SUDO_USER") or getpass.getuser()
    return f"{user}@{socket.gethostname()}, {time.strftime('%Y-%m-%d %H:%M UTC', time.gmtime())}"


def publish(cloud: Cloud, state: State, fleet: Fleet, without: Collection[str] = ()) -> None:
    """Store the current state on the `state_hosts`. Raises HostError.

    The caller holds the lock, and has checked that the hosts were built from this vault.
    """
    readers = recipients(cloud, state.vault())
    identity = snapshot.own_identity(state.vault_folder)
    # A lab exists only in its state folder, so only its backups need a copy.
    if identity is None or not (cloud.profile.operator_hosts or readers):
        return
    current = snapshot.take(state.vault_folder, cloud.source, cloud.named_files(), operator())
    write_private(state.cloud_file, cloud.source)
    sealed = current.seal([identity.recipient, *readers])
    version = f"{current.version.serial} {current.version.digest}"
    command = ("python3", "-ISc", on_host("stored_state.py"), "put", version, str(len(sealed)))
    text = base64.b64encode(sealed).decode()
    names = [name for name in state_hosts(cloud) if name not in without]
    run_parallel({name: lambda n=name: run(get_host(fleet, n), command, stdin=text, timeout=180) for name in names})


def adopt(state: State, stored: Iterable[bytes]) -> snapshot.Version | None:
    """Install the newest of the stored states if it supersedes the local one, and return its version.

    A state that this vault cannot open is ignored: preflight refuses hosts that were built from another vault.
    """
    identity = snapshot.own_identity(state.vault_folder)
    opened: list[snapshot.Snapshot] = []
    for sealed in {*stored} - {b""}:
        with contextlib.suppress(age.DecryptionError):
            opened += [snapshot.unseal(sealed, [identity])] if identity else []
    newest = max(opened, key=lambda each: each.version.serial, default=None)
    if newest is None or not newest.version.supersedes(snapshot.local_version(state.vault_folder)):
        return None
    write_private(state.cloud_file, newest.cloud_file)
    newest.install(state.vault_folder)
    return newest.version
