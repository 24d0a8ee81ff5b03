"""Neutron's side of DNS: its server publishes A and PTR records of floating IPs, whatever its mechanism driver."""

from __future__ import annotations

from fournines.model.cloud import Cloud, Needs
from fournines.services.openstack.common import oslo
from fournines.services.openstack.common.oslo import Sections
from fournines.services.openstack.designate.options import NAME, options_of
from fournines.state import Vault

NEEDED = Needs(NAME, soft=True, optional=True)
"""Only floating IPs and ports with a DNS name need Designate."""


def with_records(cloud: Cloud, vault: Vault, conf: Sections) -> Sections:
    """neutron.conf with the external DNS driver; unchanged without Designate. ML2 needs its extension driver `dns`."""
    if NAME not in cloud.services:
        return conf
    return {
        **conf,
        "DEFAULT": {**conf["DEFAULT"], "external_dns_driver": NAME},
        NAME: {
            "url": f"{cloud.url(NAME)}/v2",
            "allow_reverse_dns_lookup": True,
            "ipv4_ptr_zone_prefix_size": 24,
            "ptr_zone_email": options_of(cloud).hostmaster,
            "timeout": 30,
            **oslo.login(cloud, vault, "neutron"),
        },
    }


def oslo_groups(cloud: Cloud) -> tuple[tuple[str, str], ...]:
    """For Neutron's `oslo_groups`: the section takes keystoneauth's options, as `[nova]` does."""
    return ((NAME, "nova"),) if NAME in cloud.services else ()
