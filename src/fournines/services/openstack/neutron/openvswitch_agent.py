"""Neutron's Open vSwitch agent on network and compute hosts: VXLAN, VLAN and flat networks, and security groups.

The switch keeps its flows, so a host keeps forwarding while the agent is down.
"""

from __future__ import annotations

from fournines.model.cloud import Cloud, Host
from fournines.model.strategies import LOCAL
from fournines.services.openstack.common.oslo import Sections
from fournines.services.openstack.neutron import openvswitch, physical
from fournines.services.openstack.neutron.agent import OSLO, NeutronAgent
from fournines.state import Vault


class NeutronOpenVSwitch(NeutronAgent):
    name = "neutron-openvswitch"
    roles = ("network", "compute")
    strategies = (LOCAL,)
    binary = "neutron-openvswitch-agent"
    launcher = "neutron_openvswitch_agent.py"
    conf = "/etc/neutron/plugins/ml2/openvswitch_agent.ini"
    # The agent reads `polling_interval`, which only the macvtap namespace lists.
    oslo = ("neutron.ml2.ovs.agent", "neutron.ml2.macvtap.agent", *OSLO)
    packages = (binary,)
    restart_impact = "new ports and security group changes on the host wait; traffic continues"
    log_units = (f"{binary}.service",)

    def sections(self, cloud: Cloud, host: Host, vault: Vault) -> Sections:
        mappings = [f"{each.name}:{physical.bridge(each.name)}" for each in physical.on(cloud, host)]
        return {
            "agent": {
                "tunnel_types": "vxlan",
                "l2_population": True,
                "arp_responder": True,
                "extensions": "qos",
                # A live-migrated guest has no network until the next poll. In seconds; the default is 2.
                "polling_interval": 1,
            },
            "ovs": {
                "local_ip": str(openvswitch.tunnel_address(cloud, host)),
                **({"bridge_mappings": mappings} if mappings else {}),
            },
            "securitygroup": {"firewall_driver": "openvswitch", "enable_security_group": True},
        }
