"""Converts a kolla-ansible site: inventory, variables, and the overrides under config/.

Every setting is carried over or listed. So whoever looks a variable up, or takes an option, must put it into the draft
or say why not. The others are listed by `unused`, and `validation` lists those that a cloud file refuses.
"""

from __future__ import annotations

from pathlib import Path

from fournines.convert import validation
from fournines.convert.draft import Draft
from fournines.convert.kolla import ceph, cinder, hosts, networks, neutron, options, overrides, services, unused
from fournines.convert.kolla.inventory import read_inventory
from fournines.convert.kolla.variables import Variables

_SECTIONS = (
    *("provider", "networks", "physical_networks", "provider_networks", "internal", "public", "site", "hosts"),
    "services",
)


def convert(inventory: Path, globals_file: Path, name: str) -> Draft:
    """Raises SpecError if the inventory or a file of variables cannot be read, or the site is too large."""
    draft = Draft("kolla-ansible", {"name": name, "region": None} | {key: {} for key in _SECTIONS})
    variables = Variables(read_inventory(inventory), globals_file, draft.dropped)
    if region := variables.get("openstack_region_name"):
        draft.put(("region",), region, "openstack_region_name")
    external_ceph = ceph.convert(draft, variables)
    names = hosts.convert(draft, variables, own_ceph=not external_ceph)
    networks.convert(draft, variables, names)
    services.convert(draft, variables)
    settings = [*services.settings(draft, variables, names), *overrides.read(draft, variables, names)]
    neutron.convert(draft, variables, names, settings)
    cinder.convert(draft, variables, settings)
    options.place(draft, settings)
    services.complete_external(draft)
    cinder.choose_strategy(draft)
    validation.prune(draft)
    # The backend that needed the strategy may be gone.
    cinder.choose_strategy(draft)
    unused.report(draft, variables)
    validation.check_size(draft)
    return draft
