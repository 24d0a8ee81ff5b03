"""`[service_credentials]`: how Ceilometer and Aodh call other services."""

from __future__ import annotations

from collections.abc import Iterable
from dataclasses import replace

from fournines.model.cloud import Cloud
from fournines.model.resources import File, Resource
from fournines.services.openstack.common import oslo
from fournines.state import Vault

_SECTION = "service_credentials"


def sections(cloud: Cloud, vault: Vault, user: str, timeout: int) -> oslo.Sections:
    return {_SECTION: {**oslo.client(cloud, vault, user), "interface": "internal", "timeout": timeout}}


def with_session_options(resources: Iterable[Resource]) -> Iterable[Resource]:
    """Both projects read keystoneauth's session options there, but leave them out of their lists of options."""
    unlisted = ((_SECTION, "cafile"), (_SECTION, "timeout"))
    for each in resources:
        yield replace(each, oslo_unchecked=unlisted) if isinstance(each, File) and each.oslo else each
