"""Trust between regions: copies from the other regions' state folders, and the guard of a CA's rotation."""

from __future__ import annotations

import time
from collections.abc import Callable, Iterable
from contextlib import closing
from dataclasses import replace

from fournines.clients.verify.client import clients, failures
from fournines.errors import HostError, NinesError
from fournines.hosts import run
from fournines.hosts.fleet import fleet
from fournines.model import regions
from fournines.model.cloud import Cloud
from fournines.model.names import some
from fournines.parallel import parallel
from fournines.services.tls import REGIONS_FILE
from fournines.state import State, Vault, peers, snapshot, state_root

_LOGIN_S = 30.0


def refresh(cloud: Cloud, state: State, note: Callable[[str], None]) -> None:
    """Update the vault's copies from the other regions' vaults on this machine. The caller holds the cloud's lock.

    Raises NinesError if a dependent region has never reached its Keystone, or if the file names another one.
    """
    vault, known = state.vault(), peers.read(state.vault_folder)
    _require_same_keystone(cloud, state)
    found = {name: known[name] for name in regions.peers(cloud) if name in known}
    for name in regions.peers(cloud):
        folder = state_root() / name / "vault"
        theirs, serial, old = Vault(folder), snapshot.local_version(folder).serial, found.get(name)
        if not (folder / "ca.key").exists() or (old and serial < old.serial):
            continue
        password = theirs.password("admin") if cloud.identity and theirs.has("admin") else None
        if old is None or old.ca != theirs.ca() or (password and password not in vault.admin_passwords()):
            found[name] = peers.Peer(theirs.ca(), serial, old.admin_project if old else "")
        if password:
            vault.store(peers.IDENTITY_ADMIN, password)
    peers.write(state.vault_folder, found)
    if cloud.identity:
        _log_in(cloud, cloud.identity.name, state, note)
    for name in sorted({*cloud.regions.values()} - {*found}):
        note(f"Horizon cannot reach {name}, which has no state here: build it, then apply {cloud.name} again")


def _require_same_keystone(cloud: Cloud, state: State) -> None:
    """Users and projects would not move, so every resource would lose its owner."""
    vault = state.vault()
    was = cloud.name if vault.has("admin") else next((n for n, it in vault.peers().items() if it.admin_project), None)
    if was not in (None, (cloud.identity or cloud).name):
        raise NinesError(
            f"{cloud.name} was planned or built with the Keystone of {was}, and cannot change to another",
            f"restore its previous `identity`. If it has no built hosts, move {state.vault_folder} away instead",
            code="REGION-IDENTITY-CHANGED",
        )


def _log_in(cloud: Cloud, provider: str, state: State, note: Callable[[str], None]) -> None:
    """Records the admin project's ID. Once that is known a failure is only noted, so that `up` still repairs the
    database, the broker and Ceph."""
    vault = state.vault()
    peer = vault.peers().get(provider)
    if peer is None or not vault.has(peers.IDENTITY_ADMIN):
        raise NinesError(
            f"{cloud.name} uses the Keystone of {provider}, whose vault is not in {state_root() / provider}",
            f"build that cloud first (nines up {provider}), or copy its vault to this machine",
            code="REGION-NO-IDENTITY",
        )
    vault.password(peers.REGION_ID)
    try:
        with closing(clients(cloud, vault, time.monotonic() + _LOGIN_S)()) as at:
            project = at.sdk.session.get_project_id()
    except failures() as error:
        message = f"cannot log in to the Keystone of {provider}: {' '.join(str(error).split())[:300]}"
        if not peer.admin_project:
            raise NinesError(message, f"see nines status {provider}", code="REGION-NO-IDENTITY") from error
        note(message)
        return
    peers.write(state.vault_folder, {provider: replace(peer, admin_project=project)})


def require_trusted(vault: Vault, others: Iterable[Cloud]) -> None:
    """Raise NinesError unless the other regions' hosts have all CA certificates of this vault."""
    for other in others:
        if lacking := _distrusting(other, vault.ca().strip()):
            raise NinesError(
                f"paused: {some(lacking)} of {other.name} may not trust the new CA yet",
                f"nines apply {other.name}; then run this again",
                code="REGION-CA-UNTRUSTED",
            )


def _distrusting(cloud: Cloud, authorities: str) -> list[str]:
    hosts = fleet(cloud, State(cloud.name))

    def trusts(name: str) -> bool:
        try:
            return authorities in run(hosts[name], ("cat", REGIONS_FILE))
        except HostError:
            return False

    names = [host.name for host in cloud.hosts]
    return [name for name, ok in zip(names, parallel(trusts, names), strict=True) if not ok]
