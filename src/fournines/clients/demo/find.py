"""Looks up the demo guest."""

from __future__ import annotations

import time
from contextlib import closing
from dataclasses import dataclass, field, replace
from typing import Any

from fournines.clients.demo import balancer, possible
from fournines.clients.probes import BALANCER, GUEST
from fournines.clients.verify.client import clients, failures
from fournines.model.cloud import Cloud
from fournines.model.names import DEMO
from fournines.state import Vault

_BOUND = 20.0


@dataclass(frozen=True, slots=True)
class Guest:
    """The identity and addresses of the demo guest."""

    address: str
    """The floating IP."""
    fixed: str
    """The fixed IP, assigned by DHCP."""
    server: str
    """The Nova server id."""
    host: str
    """The compute host."""
    balancer: str = field(default="", kw_only=True)
    """The floating IP of the demo's load balancer, if it has one."""

    @property
    def endpoints(self) -> dict[str, str]:
        """For `Api.endpoints`."""
        return {key: f"http://{each}" for key, each in ((GUEST, self.address), (BALANCER, self.balancer)) if each}

    @property
    def url(self) -> str:
        return f"http://{self.address}/"


def find(cloud: Cloud, vault: Vault) -> Guest | None:
    """The active guest with a floating IP; None if there is none, or the lookup fails or exceeds 20 s."""
    if not possible(cloud):
        return None
    try:
        with closing(clients(cloud, vault, time.monotonic() + _BOUND)()) as at:
            guest = _found(at.sdk)
            return replace(guest, balancer=balancer.address_of(at.sdk)) if guest and balancer.wanted(cloud) else guest
    except failures():
        return None


def _found(sdk: Any) -> Guest | None:
    servers = sdk.compute.servers(name=f"^{DEMO}$")
    running = {server.id: str(server.compute_host) for server in servers if server.status == "ACTIVE"}
    ports = {port.id: port.device_id for port in sdk.network.ports(name=DEMO)}
    for address in sdk.network.ips(description=DEMO):
        if (server := str(ports.get(address.port_id))) in running:
            return Guest(address.floating_ip_address, address.fixed_ip_address, server, running[server])
    return None
