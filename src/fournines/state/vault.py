"""A cloud's secrets and certificate authority, generated once and stored with mode 0600.

    vault/secrets.json          name -> text
    vault/numbers.json          kind -> name -> number, such as OSD ids
    vault/version.json          the version among the states that operators share; see `snapshot.py`
    vault/rotation.json         the generations of rotated secrets; see `rotation.py`
    vault/regions.json          the CA certificates of other regions; see `peers.py`
    vault/primary.json          the region that runs Keystone after a promotion; see `primary.py`
    vault/ca.pem, ca.key        valid for ten years, path length 0; during a rotation ca.pem has the old and the new CA
    vault/ca-next.key           the new CA's key, until that CA issues certificates
    vault/node-ca*              the same for the node CA; see `authority.py`
    vault/identity.key          the key of shared states, once it no longer derives from ca.key
    vault/NAME.pem, NAME.key    one certificate per name, for server and client use
    vault/NAME.series           that certificate and its successors; see `series.py`

Secrets are never printed. A secret reaches a host only in a file of its own or on standard input.
"""

from __future__ import annotations

import base64
import json
import secrets
import threading
from collections.abc import Callable, Iterable
from itertools import chain, repeat
from pathlib import Path
from typing import TYPE_CHECKING

from fournines.state import peers
from fournines.state.files import write_private
from fournines.state.peers import Peer
from fournines.state.rotation import Generations, Kind, Rotation
from fournines.state.series import Entry

if TYPE_CHECKING:
    from cryptography import x509

LIFE_DAYS = 397
"""Of each certificate of a series. Some clients refuse a server's certificate that lasts much longer."""
_PREVIOUS_ADMIN = "previous admin"


class Vault:
    """Secrets and certificates in one folder. Thread-safe.

    The caller must hold the cloud's lock for any call that may create something."""

    def __init__(self, folder: Path) -> None:
        self._folder = folder
        self._rotation_file, self._secrets_file = folder / "rotation.json", folder / "secrets.json"
        self._secrets: dict[str, str] | None = None
        self._numbers: dict[str, dict[str, int]] = {}
        self._lock = threading.RLock()

    @property
    def folder(self) -> Path:
        return self._folder

    def password(self, name: str) -> str:
        """A random password of 43 URL-safe characters, the same at every call with this name."""
        return self._secret(name, lambda: secrets.token_urlsafe(32))

    def has(self, name: str) -> bool:
        """Whether the secret exists. Does not create it."""
        with self._lock:
            path = self._secrets_file
            return path.exists() and name in json.loads(path.read_text())

    @property
    def used(self) -> bool:
        """Whether a cloud was planned or built with this vault."""
        return self.has("admin") or self.has(peers.IDENTITY_ADMIN)

    def store(self, name: str, secret: str) -> None:
        """Set a secret that was generated elsewhere."""
        with self._lock:
            self._secrets = None
            if self._get_or_create(name, lambda: secret) != secret:
                self._secrets = {**json.loads(self._secrets_file.read_text()), name: secret}
                write_private(self._secrets_file, json.dumps(self._secrets, indent=1, sort_keys=True).encode())

    def key(self, name: str, size: int = 32) -> bytes:
        """`size` random bytes, the same at every call with this name."""
        return base64.b64decode(self._secret(name, lambda: base64.b64encode(secrets.token_bytes(size)).decode()))

    def number(self, kind: str, name: str, first: int | None = None) -> int:
        """A stable number, from 0, that no other name of this kind has ever had. A new name gets `first` if free."""
        with self._lock:
            if name in self._numbers.get(kind, ()):
                return self._numbers[kind][name]
            path = self._folder / "numbers.json"
            assigned: dict[str, dict[str, int]] = json.loads(path.read_text()) if path.exists() else {}
            numbers = assigned.setdefault(kind, {})
            if name not in numbers:
                if first is None or first in numbers.values():
                    first = max(numbers.values(), default=-1) + 1
                numbers[name] = first
                self._ensure_folder()
                write_private(path, json.dumps(assigned, indent=1).encode())
            self._numbers = assigned
            return numbers[name]

    def rotation(self) -> Rotation:
        path = self._rotation_file
        return Rotation.parse(path.read_text()) if path.exists() else Rotation()

    def generations(self, kind: Kind) -> Generations:
        """The account names of that kind. Each has its own secret."""
        return self.rotation().of(kind)

    def rotate(self, rotation: Rotation) -> None:
        """Enter that phase. Idempotent; repeat it after a crash."""
        from fournines.state import authority, snapshot

        with self._lock:
            write_private(self._rotation_file, rotation.as_text())
            if "admin" in rotation.kinds and rotation.phase == "add":
                self.store(_PREVIOUS_ADMIN, self.password("admin"))
            if "admin" in rotation.kinds and rotation.phase == "switch":
                self.store("admin", self.password(rotation.of("admin").name("admin")))
            if "ca" in rotation.kinds and rotation.phase:
                snapshot.pin_identity(self._folder)
                authority.rotate(self._folder, rotation.phase)

    def admin_passwords(self) -> list[str]:
        """Those that Keystone may have for `admin`: two while it changes. Reads the files again; creates nothing."""
        found: dict[str, str] = json.loads(self._secrets_file.read_text()) if self._secrets_file.exists() else {}
        rotation = self.rotation()
        changing = rotation.phase == "switch" and "admin" in rotation.kinds
        return [found[it] for it in ("admin", peers.IDENTITY_ADMIN, *[_PREVIOUS_ADMIN] * changing) if it in found]

    def ca(self) -> str:
        """The trusted CA certificates as PEM: one, or two during a rotation."""
        from fournines.state import authority

        with self._lock:
            return authority.trusted(self._folder)

    def node_cas(self) -> str:
        """`ca`, and the node CA's certificates."""
        from fournines.state import authority

        with self._lock:
            return self.ca() + authority.trusted(self._folder, node=True)

    @property
    def ca_file(self) -> Path:
        """Path of the CA certificate, for clients on this machine."""
        self.ca()
        return self._folder / "ca.pem"

    def peers(self) -> dict[str, Peer]:
        """Cloud -> what was copied from that region."""
        return peers.read(self._folder)

    def api_cas(self) -> str:
        """`ca`, and the CA certificates of the other regions whose APIs this one calls."""
        return self.ca() + "".join(each.ca for each in self.peers().values())

    @property
    def api_ca_file(self) -> Path:
        """Path of `api_cas`, for clients on this machine. Outside the vault, since reading runs write it too."""
        if not self.peers():
            return self.ca_file
        with self._lock:
            path, text = self._folder.with_name("regions-ca.pem"), self.api_cas()
            if not path.exists() or path.read_text() != text:
                write_private(path, text)
            return path

    def certificate(
        self, name: str, addresses: Iterable[str], days: float | None = LIFE_DAYS, *, node: bool = False
    ) -> tuple[str, str]:
        """A certificate for these DNS names and addresses: (chain, private key), both PEM.

        It is valid for both server and client authentication. It is stored and reused until the addresses or the CA
        change, and `series` has its successors. `days=None`: it lasts as long as the CA. `node`: the node CA issues it.
        """
        from fournines.state import authority

        with self._lock:
            return authority.certificate(self._folder, name, addresses, days, node=node)

    def series(self, name: str, first_days: Iterable[float] = (), *, node: bool = False) -> list[Entry]:
        """The stored `certificate` of that name, and its successors until the CA expires. Issued once.

        `first_days`: the lives of the first successors, if not `LIFE_DAYS`.
        """
        from fournines.state import authority

        with self._lock:
            return authority.issue_ahead(self._folder, name, chain(first_days, repeat(LIFE_DAYS)), node=node)

    def expired(self, name: str, addresses: Iterable[str]) -> tuple[str, str]:
        """Like `certificate`, but the certificate expired yesterday and is not stored."""
        from fournines.state import authority

        with self._lock:
            return authority.expired(self._folder, name, addresses)

    def certificates(self) -> dict[str, x509.Certificate]:
        """The certificate that is due now for each name, sorted; the CA's own is `ca`. Creates none."""
        from fournines.state import authority

        return authority.certificates(self._folder)

    def forget_certificates(self, names: Iterable[str]) -> None:
        """Force new certificates and keys on next use. Hosts keep their current ones until they are deployed again."""
        with self._lock:
            for name in set(names) - {"ca"}:
                (self._folder / f"{name}.pem").unlink(missing_ok=True)

    def _secret(self, name: str, make: Callable[[], str]) -> str:
        with self._lock:
            return self._get_or_create(name, make)

    def _get_or_create(self, name: str, make: Callable[[], str]) -> str:
        path = self._secrets_file
        # Read again before writing: the folder may have been updated from another operator's vault.
        if self._secrets is None or name not in self._secrets:
            self._secrets = dict(json.loads(path.read_text())) if path.exists() else {}
        if name not in self._secrets:
            self._ensure_folder()
            self._secrets[name] = make()
            write_private(path, json.dumps(self._secrets, indent=1, sort_keys=True).encode())
        return self._secrets[name]

    def _ensure_folder(self) -> None:
        self._folder.mkdir(parents=True, exist_ok=True, mode=0o700)
