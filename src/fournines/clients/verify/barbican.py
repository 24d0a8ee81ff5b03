"""Barbican: a secret, stored and read back."""

from __future__ import annotations

import secrets

from fournines.clients.verify import NAME, Client, Trip
from fournines.clients.verify.client import want


class Barbican(Trip):
    name = "barbican"

    def clean(self, at: Client) -> None:
        for secret in list(at.sdk.key_manager.secrets(name=NAME)):
            at.sdk.key_manager.delete_secret(secret.secret_id)

    def go(self, at: Client) -> str:
        barbican, payload = at.sdk.key_manager, secrets.token_hex(16)
        created = barbican.create_secret(name=NAME, payload=payload, payload_content_type="text/plain")
        want(barbican.get_secret(created.secret_id).payload == payload, "the secret read back differs")
        barbican.delete_secret(created.secret_id, ignore_missing=False)
        return "a secret, stored and read back"
