"""Disables the identity providers that have left the cloud file, and deletes their groups. Idempotent.

keystone_retire_providers.py < {keystone, password, declared, mapping_prefix}

A provider is not deleted: its users would lose the link to it, and could not log in if it came back.
"""

from fournines.services.openstack.common.onhost.openstack_api import call_api, request
from fournines.services.openstack.oidc.onhost.federated_groups import delete_groups

providers = f"{request['keystone']}/OS-FEDERATION/identity_providers"
for provider in call_api("GET", providers)["identity_providers"]:
    if provider["enabled"] and provider["id"] not in request["declared"]:
        url = f"{providers}/{provider['id']}"
        mappings = [each["mapping_id"] for each in call_api("GET", f"{url}/protocols")["protocols"]]
        if request["mapping_prefix"] + provider["id"] in mappings:
            delete_groups(provider["domain_id"])
            # Another provider may take over its issuer.
            call_api("PATCH", url, {"identity_provider": {"enabled": False, "remote_ids": []}})
