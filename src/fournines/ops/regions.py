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
from fournines.state import State, Vault, peers, primary, snapshot, state_root

_LOGIN_S = 30.0


def refresh(cloud: Cloud, state: State, note: Callable[[str], None]) -> None:
    """Update the vault's copies from the other regions' vaults on this machine. The caller holds the cloud's lock.

    Raises NinesError if a dependent region has never reached its Keystone, or if the file names another one.
    """
    copy_secrets(cloud, state)
    if cloud.identity:
        _log_in(cloud, cloud.identity.name, state, note)
    for name in sorted({*cloud.regions.values()} - {*state.vault().peers()}):
        note(f"Horizon cannot reach {name}, which has no state here: build it, then apply {cloud.name} again")


def copy_secrets(cloud: Cloud, state: State) -> None:
    """`refresh` without a login. Raises NinesError."""
    vault, known = state.vault(), peers.read(state.vault_folder)
    _require_same_keystone(cloud, state)
    found = {name: known[name] for name in regions.peers(cloud) if name in known}
    for name in regions.peers(cloud):
        folder = state_root() / name / "vault"
        theirs, serial, old = Vault(folder), snapshot.local_version(folder).serial, found.get(name)
        if not (folder / "ca.key").exists() or (old and serial < old.serial):
            continue
        runs_keystone = cloud.identity is not None and cloud.identity.name == name
        password = theirs.password("admin") if runs_keystone and theirs.has("admin") else None
        if old is None or old.ca != theirs.ca() or (password and password not in vault.admin_passwords()):
            found[name] = peers.Peer(theirs.ca(), serial, old.admin_project if old else "")
        if password:
            vault.store(peers.IDENTITY_ADMIN, password)
    peers.write(state.vault_folder, found)
    if pair := cloud.keystone_pair:
        primary.record(state.vault_folder, primary.Primary(pair.term, pair.primary.cloud))
        if cloud.joined and cloud.name in pair.names:
            _copy_credential_keys(cloud, vault)


def _copy_credential_keys(cloud: Cloud, vault: Vault) -> None:
    theirs = Vault(state_root() / cloud.home / "vault")
    for name in peers.CREDENTIAL_SECRETS:
        if theirs.has(name):
            vault.store(peers.copy_name(name), theirs.password(name))
        elif not vault.has(peers.copy_name(name)):
            raise _no_vault(cloud, cloud.home)


def _no_vault(cloud: Cloud, provider: str) -> NinesError:
    return NinesError(
        f"{cloud.name} uses the Keystone of {provider}, whose vault is not in {state_root() / provider}",
        f"build that cloud first (nines up {provider}), or copy its vault to this machine",
        code="REGION-NO-IDENTITY",
    )


def _require_same_keystone(cloud: Cloud, state: State) -> None:
    """Users and projects would not move, so every resource would lose its owner."""
    vault, pair = state.vault(), cloud.keystone_pair
    used = [name for name, it in vault.peers().items() if it.admin_project]
    # Either region of a pair may have both: the admin password, and a login to the other.
    if vault.has("admin") and not (used and vault.has(peers.REGION_ID)):
        used = [cloud.name]
    same = {cloud.home, *(name for name in (pair.names if pair and cloud.joined else ()) if name != cloud.name)}
    if used and same.isdisjoint(used):
        raise NinesError(
            f"{cloud.name} was planned or built with the Keystone of {used[0]}, and cannot change to another",
            f"restore its previous `identity`. If it has no built hosts, move {state.vault_folder} away instead",
            code="REGION-IDENTITY-CHANGED",
        )


def _log_in(cloud: Cloud, provider: str, state: State, note: Callable[[str], None]) -> None:
    """Records the admin project's ID. Once that is known a failure is only noted, so that `up` still repairs the
    database, the broker and Ceph."""
    vault = state.vault()
    peer = vault.peers().get(provider)
    if peer is None or not vault.has(peers.IDENTITY_ADMIN):
        raise _no_vault(cloud, provider)
    if cloud.joined:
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
    peers.write(state.vault_folder, {**vault.peers(), provider: replace(peer, admin_project=project)})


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
