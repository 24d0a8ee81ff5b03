"""Placement: a resource provider."""

from __future__ import annotations

from fournines.clients.verify import NAME, Client, Trip
from fournines.clients.verify.client import want


class Placement(Trip):
    name = "placement"

    def clean(self, at: Client) -> None:
        for provider in at.sdk.placement.resource_providers(name=NAME):
            at.sdk.placement.delete_resource_provider(provider)

    def go(self, at: Client) -> str:
        placement = at.sdk.placement
        created = placement.create_resource_provider(name=NAME)
        want(
            placement.get_resource_provider(created.id).name == NAME,
            "the provider read back differs from the created one",
        )
        placement.delete_resource_provider(created, ignore_missing=False)
        want(not list(placement.resource_providers(name=NAME)), "a deleted resource provider is still there")
        return "a resource provider"
