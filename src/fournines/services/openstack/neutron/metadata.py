"""Neutron's metadata agents: forward guests' requests for 169.254.169.254 to Nova, signed with the guest's identity."""

from __future__ import annotations

from fournines.model.cloud import Cloud, Host
from fournines.model.strategies import LOCAL
from fournines.services.openstack.common.oslo import Options, Sections
from fournines.services.openstack.neutron.agent import OSLO, NeutronAgent
from fournines.services.tls import authority_file
from fournines.state import Vault


class NeutronMetadata(NeutronAgent):
    name = "neutron-metadata"
    roles = ("network",)
    strategies = (LOCAL,)
    binary = "neutron-metadata-agent"
    conf = "/etc/neutron/metadata_agent.ini"
    oslo = ("neutron.metadata.agent", *OSLO)
    packages = (binary,)
    restart_impact = "metadata requests through the host fail until the agent is back"
    log_units = (f"{binary}.service",)

    def sections(self, cloud: Cloud, host: Host, vault: Vault) -> Sections:
        return {"DEFAULT": {**nova_options(cloud, vault), "metadata_workers": 1}}


def nova_options(cloud: Cloud, vault: Vault) -> Options:
    return {
        "nova_metadata_host": cloud.vip,
        "nova_metadata_port": cloud.endpoints["nova-metadata"].vip_port,
        "nova_metadata_protocol": "https",
        "auth_ca_cert": authority_file(cloud),
        "metadata_proxy_shared_secret": vault.password("nova metadata"),
    }
