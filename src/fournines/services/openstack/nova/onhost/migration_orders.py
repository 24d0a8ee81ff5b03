"""Orders: nova-api's signed word that a guest is to leave its host.

Any compute host can send any message and change any record of its cell, so neither proves that a migration was
requested. Only controllers have the signing key. The order travels in the guest's system metadata.
"""

import base64
from importlib import import_module
from typing import Any, Literal

SIGNING_KEY = "/etc/nova/fournines-migration-orders.key"
METADATA_KEY = "fournines_migration_order"
VALID_S = 900
"""Until scheduling has ended. A migration may then queue and run for longer."""

Kind = Literal["live", "cold"]


def _ed25519() -> Any:
    return import_module("cryptography.hazmat.primitives.asymmetric.ed25519")


def _message(kind: Kind, guest: str, source: str, at: int) -> bytes:
    return repr((kind, guest, source, at)).encode()


def public_key(private: bytes) -> bytes:
    return _ed25519().Ed25519PrivateKey.from_private_bytes(private).public_key().public_bytes_raw()


def sign(private: bytes, kind: Kind, guest: str, source: str, now: float) -> str:
    key = _ed25519().Ed25519PrivateKey.from_private_bytes(private)
    return f"{int(now)} {base64.b64encode(key.sign(_message(kind, guest, source, int(now)))).decode()}"


def is_valid(order: str, public: bytes, kind: Kind, guest: str, source: str, now: float) -> bool:
    """Whether the order is recent, and for this kind of migration of this guest from this host."""
    at, _, signature = order.partition(" ")
    key = _ed25519().Ed25519PublicKey.from_public_bytes(public)
    try:
        key.verify(base64.b64decode(signature), _message(kind, guest, source, int(at)))
    except (ValueError, import_module("cryptography.exceptions").InvalidSignature):
        return False
    return abs(now - int(at)) <= VALID_S
