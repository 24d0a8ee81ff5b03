"""Keystone: a token issued and validated, and a project."""

from __future__ import annotations

from fournines.clients.verify import NAME, Client, Trip
from fournines.clients.verify.client import regional, want


class Keystone(Trip):
    name = "keystone"

    def clean(self, at: Client) -> None:
        for project in at.sdk.identity.projects(name=regional(at, NAME)):
            at.sdk.identity.delete_project(project)

    def go(self, at: Client) -> str:
        identity, name = at.sdk.identity, regional(at, NAME)
        # Each request may reach a different Keystone, which must have the issuer's Fernet key.
        answer = identity.get("/auth/tokens", headers={"X-Subject-Token": at.sdk.auth_token})
        want(answer.status_code == 200, f"status {answer.status_code} when validating a new token")
        created = identity.create_project(name=name, description="made and deleted by nines verify", is_enabled=False)
        want(identity.get_project(created.id).name == name, "the project read back differs from the created one")
        identity.delete_project(created, ignore_missing=False)
        want(not list(identity.projects(name=name)), "a deleted project is still there")
        return "a token validated; a project"
