"""Which of Neutron's two backends a cloud has: the Open vSwitch agents, or OVN."""

from __future__ import annotations

from collections.abc import Mapping
from typing import NamedTuple

from fournines.model.cloud import Cloud

OVN = "ovn"
_UNDER_OVN = {"neutron-l3": "ovn-gateway", "neutron-dhcp": "ovn-controller", "neutron-openvswitch": "ovn-controller"}


class Encapsulation(NamedTuple):
    title: str
    port: int
    overhead: int
    """Bytes that Neutron subtracts from the tunnel network's MTU."""

    @property
    def network_type(self) -> str:
        return self.title.lower()


VXLAN, GENEVE = Encapsulation("VXLAN", 4789, 50), Encapsulation("Geneve", 6081, 58)


def chooses_ovn(chosen: Mapping[str, Mapping[str, object]]) -> bool:
    """For `Scheduled.wanted`."""
    return chosen.get("neutron", {}).get("backend") == OVN


def uses_ovn(cloud: Cloud) -> bool:
    return "ovn-db" in cloud.services


def distributes_floating_ips(cloud: Cloud) -> bool:
    """Whether a floating IP's traffic bypasses the network hosts."""
    return uses_ovn(cloud) and bool(cloud.services["neutron"].options["distributed_floating_ips"])


def encapsulation(cloud: Cloud) -> Encapsulation:
    return GENEVE if uses_ovn(cloud) else VXLAN


def counterpart(cloud: Cloud, service: str) -> str:
    """The service that does this Neutron agent's work in that cloud. Any other name is returned unchanged."""
    return _UNDER_OVN.get(service, service) if uses_ovn(cloud) else service
