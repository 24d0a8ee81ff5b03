"""The Keystone groups that stand for an identity provider's, for programs that have logged in."""

from collections.abc import Collection

from fournines.services.openstack.common.onhost.openstack_api import call_api, request
from fournines.services.openstack.onhost.keystone_objects import find

GRANTS = "fournines_grants"
"""The attribute of such a group that lists the [project ID, role ID] from the cloud file. Others were made by hand."""


def delete_groups(domain: str, keep: Collection[str] = ()) -> None:
    """Their role assignments end with them. `domain`, `keep`: IDs."""
    for group in find("group", domain_id=domain):
        if GRANTS in group and group["id"] not in keep:
            call_api("DELETE", f"{request['keystone']}/groups/{group['id']}")
