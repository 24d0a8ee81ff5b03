"""What Neutron's servers need for the ML2/OVN driver."""

from __future__ import annotations

from collections.abc import Iterable

from fournines.model.cloud import Cloud
from fournines.model.resources import File, Resource
from fournines.model.steps import PreflightCheck
from fournines.programs import on_host
from fournines.services.openstack.common import database
from fournines.services.openstack.common.oslo import Sections
from fournines.services.openstack.neutron import backend
from fournines.services.ovn import common

APPLICATION = "/usr/local/lib/fournines/neutron_ovn_api.py"
_IPV4_HEADER = 20


def resources() -> Iterable[Resource]:
    yield common.client_user("neutron")
    yield File(path=APPLICATION, content=on_host("neutron_ovn_api.py"))


def sections(cloud: Cloud, resolvers: Iterable[object]) -> Sections:
    servers = [str(each) for each in resolvers]
    return {
        "ml2_type_geneve": {"vni_ranges": "1:16384", "max_header_size": backend.GENEVE.overhead - _IPV4_HEADER},
        "ovn": {
            **common.api_options(cloud),
            "ovn_metadata_enabled": True,
            "enable_distributed_floating_ip": backend.distributes_floating_ips(cloud),
            # Otherwise routers keep the MAC address of a replaced upstream gateway for ever.
            "mac_binding_age_threshold": 300,
            **({"dns_servers": servers} if servers else {}),
        },
    }


def backend_obstacles(cloud: Cloud) -> Iterable[PreflightCheck]:
    """Refuses a change of backend in either direction. Each one fills only its own table of tunnel IDs."""
    built, tunnels = ("openvswitch", backend.VXLAN) if backend.uses_ovn(cloud) else (backend.OVN, backend.GENEVE)
    return database.preflight_checks(
        cloud,
        f"SELECT 'this cloud was built with the Neutron backend {built}'"
        f" FROM neutron.ml2_{tunnels.network_type}_allocations LIMIT 1",
        f"set services.neutron.backend to {built}: nines does not migrate networks, and all guests would lose theirs",
    )
