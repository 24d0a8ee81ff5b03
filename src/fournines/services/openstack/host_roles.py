"""The Keystone roles that compute and storage hosts hold instead of `admin`, and the policies that give them meaning.

Both accounts also have the role `service`. That covers Placement, ports and token validation, but not the rules here.
oslo.policy reloads these files when they change.
"""

from __future__ import annotations

from collections.abc import Iterable, Mapping

from fournines.model.resources import Directory, File, Resource
from fournines.services.openstack.patches.onhost.keystone_gateways import GATEWAY_ROLE

COMPUTE = "compute-host"
GATEWAY = GATEWAY_ROLE
_READER, _MEMBER = (f"role:{name} and project_id:%(project_id)s" for name in ("reader", "member"))
_NEUTRON_READS = {
    "get_floatingip": _READER,
    "get_network:provider:network_type": "!",
    "get_network:provider:physical_network": "!",
    "get_network:provider:segmentation_id": "!",
    "get_network:segments": "!",
    "get_port:resource_request": "!",
    "get_security_group": f"{_READER} or rule:shared_security_group",
    "get_subnet": f"{_READER} or rule:shared or rule:external_network or role:reader and rule:network_owner",
}
"""Rule -> whom upstream allows besides administrators. Without them Neutron returns no error, but omits the data."""
_OTHER_ADMIN = f"is_admin:True and not role:{COMPUTE} or role:admin and is_admin_project:True"
_PROJECT_READERS = f"rule:admin_required or role:{GATEWAY} or role:reader and system_scope:all"
POLICIES: Mapping[str, Mapping[str, str]] = {
    "neutron": {
        **{name: f"rule:admin_only or role:{COMPUTE} or {others}" for name, others in _NEUTRON_READS.items()},
        # Neutron 26 enforces it without registering it, so that `default` applies.
        "update_port:device_id": "rule:default or rule:service_api",
    },
    # Nova's periodic tasks detach and delete volumes without a user's token. Cinder finds another project's volume
    # only for `is_admin`, so the role has that, but not the administrators' APIs.
    "cinder": {
        "context_is_admin": f"role:admin or role:{COMPUTE}",
        "admin_api": _OTHER_ADMIN,
        "xena_system_admin_or_project_reader": f"role:admin or role:{COMPUTE} or {_READER}",
        "xena_system_admin_or_project_member": f"role:admin or role:{COMPUTE} or {_MEMBER}",
    },
    "keystone": {
        # The gateway needs an S3 key's secret to verify chunked uploads, and to cache the key.
        "identity:ec2_get_credential": f"rule:admin_required or role:{GATEWAY} or role:reader and system_scope:all"
        " or user_id:%(target.credential.user_id)s",
        # This call turns such a secret into its owner's token. Only Heat needs it.
        "identity:ec2tokens_validate": f"rule:service_or_admin and not role:{GATEWAY} and not role:{COMPUTE}",
        # The gateway suspends the buckets of projects that are disabled or deleted.
        "identity:list_projects": f"{_PROJECT_READERS} or role:reader and domain_id:%(target.domain_id)s",
        "identity:get_project": f"{_PROJECT_READERS} or role:reader and domain_id:%(target.project.domain_id)s"
        " or project_id:%(target.project.id)s",
    },
}


def policy(service: str) -> Iterable[Resource]:
    """For the hosts of that service's API. The operator's `policy` is read later, and wins."""
    folder = f"/etc/{service}/policy.d"
    yield Directory(path=folder)
    rules = "".join(f'"{name}": "{rule}"\n' for name, rule in POLICIES[service].items())
    yield File(path=f"{folder}/90-fournines-hosts.yaml", content=rules)
