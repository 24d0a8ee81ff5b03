"""The user as whom drills, `nines watch` and `nines verify` use S3 and Swift.

A storage host sees the tokens of Swift clients and the secrets of S3 keys, so these must not be an administrator's.
The user is a member of a project of the same name, and of no other.
"""

from __future__ import annotations

from fournines.model.cloud import Cloud
from fournines.model.steps import Step
from fournines.services.openstack.common.oslo import regional
from fournines.services.openstack.common.permanent_user import PermanentUser
from fournines.state import Vault

_NAME = "fournines-member"


def _user(cloud: Cloud) -> PermanentUser:
    project = regional(cloud, _NAME)
    return PermanentUser(_NAME, "Prober of S3 and Swift", project=project, role="member", program="s3_member.py")


def login(cloud: Cloud, vault: Vault) -> tuple[str, str]:
    """(name, password)."""
    return regional(cloud, _NAME), _user(cloud).password(cloud, vault)


def step(cloud: Cloud, vault: Vault) -> Step:
    return _user(cloud).step(cloud, vault)
