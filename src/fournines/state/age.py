"""Encryption in the age format (https://age-encryption.org), through the library pyrage."""

from __future__ import annotations

import hashlib
import importlib
import re
from collections.abc import Iterable, Sequence
from dataclasses import dataclass
from pathlib import Path
from typing import IO, Any

from fournines.errors import NinesError

VAULT_COMMENT = "# nines vault:"
"""In a key's file, followed by a cloud's name and the fingerprint of its vault."""
_VAULT_LINE = re.compile(rf"^\s*{VAULT_COMMENT} (\S+) (\S+)\s*$", re.MULTILINE)


class DecryptionError(Exception):
    """`wrong_key`: the file is encrypted for other keys. Otherwise it is damaged, or not an age file."""

    def __init__(self, reason: str) -> None:
        super().__init__(reason)
        self.wrong_key = "no matching key" in reason.lower()


@dataclass(frozen=True, slots=True)
class Identity:
    """A private key, with its public key as text."""

    key: Any
    recipient: str
    vaults: tuple[tuple[str, str], ...] = ()
    """(cloud, fingerprint) for each vault that the key's file names."""


def _pyrage() -> Any:
    return importlib.import_module("pyrage")  # it has no type stubs


def read_identities(path: Path) -> list[Identity]:
    """The keys in a file of `age-keygen`, or an SSH private key. Raises NinesError."""
    text = ""
    try:
        text = path.expanduser().read_text(encoding="utf-8")
        if "PRIVATE KEY-----" in text:
            return [_ssh_identity(text.encode())]
        lines = [line for each in text.splitlines() if (line := each.strip()).startswith("AGE-SECRET-KEY-")]
        keys = [_pyrage().x25519.Identity.from_str(line) for line in lines]
        why = "it has no private key"
    except OSError as error:
        keys, why = [], error.strerror
    except (ValueError, TypeError, _pyrage().IdentityError):
        keys, why = [], "the key is damaged, has a passphrase, or is of an unsupported type"
    if not keys:
        remedy = "name the file that age-keygen wrote, or an Ed25519 or RSA key of SSH without a passphrase"
        raise NinesError(f"cannot use {path}: {why}", remedy, code="BACKUP-KEY-UNUSABLE")
    return [Identity(key, str(key.to_public()), tuple(_VAULT_LINE.findall(text))) for key in keys]


def new_key() -> str:
    """The text of a key's file, as `age-keygen` writes it."""
    key = _pyrage().x25519.Identity.generate()
    return f"# public key: {key.to_public()}\n{key}\n"


def derived_seed(secret: bytes) -> bytes:
    """The same seed for the same secret, which it does not reveal."""
    return hashlib.sha256(b"fournines age identity\0" + secret).digest()


def seeded_identity(seed: bytes) -> Identity:
    from cryptography.hazmat.primitives.asymmetric.ed25519 import Ed25519PrivateKey
    from cryptography.hazmat.primitives.serialization import Encoding, NoEncryption, PrivateFormat

    key = Ed25519PrivateKey.from_private_bytes(seed)
    return _ssh_identity(key.private_bytes(Encoding.PEM, PrivateFormat.OpenSSH, NoEncryption()))


def _ssh_identity(pem: bytes) -> Identity:
    from cryptography.hazmat.primitives import serialization

    key = _pyrage().ssh.Identity.from_buffer(pem)
    load = serialization.load_ssh_private_key if b"OPENSSH" in pem else serialization.load_pem_private_key
    public = load(pem, None).public_key()
    text = public.public_bytes(serialization.Encoding.OpenSSH, serialization.PublicFormat.OpenSSH)
    return Identity(key, text.decode())


def check_recipient(recipient: str) -> None:
    """Raises ValueError unless it is a public key of age or SSH."""
    _recipient(recipient)


def _recipient(text: str) -> Any:
    kind = _pyrage().ssh if text.startswith("ssh-") else _pyrage().x25519
    try:
        return kind.Recipient.from_str(text)
    except _pyrage().RecipientError as error:
        raise ValueError(str(error)) from None


def encrypt(data: bytes, recipients: Iterable[str]) -> bytes:
    return _pyrage().encrypt(data, [_recipient(each) for each in recipients])


def decrypt(source: IO[bytes], target: IO[bytes], identities: Sequence[Identity]) -> None:
    """Raises DecryptionError, after which `target` is incomplete; and OSError if it cannot be written."""
    try:
        _pyrage().decrypt_io(source, target, [each.key for each in identities])
    except _pyrage().DecryptError as error:
        raise DecryptionError(str(error)) from None
    except OSError as error:
        # The library reports a damaged payload as an I/O error without a number.
        if error.errno:
            raise
        raise DecryptionError(str(error)) from None
