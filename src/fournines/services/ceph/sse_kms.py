"""SSE-KMS: the gateways fetch customers' keys from Barbican, as a Keystone user that each key's ACL names.

A rotation changes only that user's password, because a new ID would be in no ACL. Its only role is `reader` in a
project without resources, so a storage host can read no other secret.
"""

from __future__ import annotations

import re
from collections.abc import Mapping

from fournines.model.cloud import Cloud
from fournines.model.resources import File
from fournines.services.openstack.common.oslo import regional
from fournines.services.openstack.common.permanent_user import PermanentUser
from fournines.state import Vault

NAME = "radosgw-kms"
"""Of the user, and of its project."""
USER = PermanentUser(NAME, "Reader of SSE-KMS keys", project=NAME)
ENVIRONMENT = "/etc/ceph/radosgw.env"
_USER_OPTION = re.compile("rgw.keystone.barbican.user")
"""Ceph also accepts spaces and hyphens in names."""


def used(cloud: Cloud) -> bool:
    """Not if overrides name a user already: existing keys' ACLs have its ID."""
    entries = (
        entry
        for name in ("ceph", "radosgw")
        if name in cloud.services
        for entry in cloud.services[name].overrides.values()
    )
    overridden = any(_USER_OPTION.search(str(entry.config)) for entry in entries)
    return "barbican" in cloud.services and not overridden


def options(cloud: Cloud) -> Mapping[str, str]:
    return {
        "rgw_barbican_url": cloud.url("barbican"),
        "rgw_keystone_barbican_user": regional(cloud, NAME),
        "rgw_keystone_barbican_domain": "Default",
        "rgw_keystone_barbican_project": NAME,
    }


def environment(cloud: Cloud, vault: Vault) -> File:
    """The password, which keeps the gateway's configuration free of secrets."""
    return File.private(ENVIRONMENT, f"CEPH_ARGS=--rgw_keystone_barbican_password={USER.password(cloud, vault)}\n")
