"""Converts a kolla-ansible site: inventory, variables, and the overrides under config/."""

from __future__ import annotations

from pathlib import Path

from fournines.convert.draft import Draft
from fournines.convert.kolla import hosts, networks, overrides, services
from fournines.convert.kolla.inventory import read_inventory
from fournines.convert.kolla.variables import Variables


def convert(inventory: Path, globals_file: Path, name: str) -> Draft:
    """Raises SpecError if the inventory or a file of variables cannot be read."""
    keys = ("provider", "networks", "physical_networks", "provider_networks", "public", "site", "hosts", "services")
    draft = Draft("kolla-ansible", {"name": name, "region": None} | {key: {} for key in keys})
    variables = Variables(read_inventory(inventory), globals_file, draft.dropped)
    draft.spec["region"] = variables.get("openstack_region_name")
    names = hosts.convert(draft, variables, own_ceph=not services.has_external_ceph(variables))
    networks.convert(draft, variables, names)
    services.convert(draft, variables)
    overrides.convert(draft, variables, names)
    services.complete_external(draft)
    services.report_unused(draft, variables)
    return draft
