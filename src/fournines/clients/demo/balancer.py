"""The demo's load balancer, in a cloud with Octavia: two more guests behind one floating IP, with a health monitor.

The demo guest itself is no member: OVN routes a member's own floating IP through the gateway.
"""

from __future__ import annotations

import contextlib
from collections.abc import Callable
from dataclasses import dataclass
from functools import partial
from ipaddress import IPv4Address
from typing import Any

from fournines.clients.demo.ask import ask
from fournines.clients.demo.retry import Retry
from fournines.clients.verify import octavia
from fournines.clients.verify.client import Client, TripError
from fournines.errors import NinesError
from fournines.model.cloud import Cloud
from fournines.model.names import DEMO

NAME = f"{DEMO}-balancer"
MEMBERS = (f"{NAME}-1", f"{NAME}-2")


def wanted(cloud: Cloud) -> bool:
    return "octavia" in cloud.services


def address_of(sdk: Any) -> str:
    """Its floating IP, which is created last; empty if there is none."""
    return next(
        (
            each.floating_ip_address
            for each in sdk.network.ips(description=NAME, project_id=sdk.current_project_id)
            if each.port_id
        ),
        "",
    )


def remove(at: Client) -> None:
    """Its guests and floating IP go with the demo's."""
    if wanted(at.cloud):
        octavia.delete_balancers(at, NAME)
        for group in at.sdk.compute.server_groups():
            if group.name == NAME:
                at.sdk.compute.delete_server_group(group)


@dataclass(frozen=True, slots=True, kw_only=True)
class Builder:
    """Creates what is missing, from these IDs of the demo's resources."""

    at: Client
    retry: Retry
    image: str
    flavor: str
    network: str
    subnet: str
    external: str

    def build(self) -> str:
        """Returns the floating IP once both guests respond through it."""
        make, wait, api = self.retry.make, self.retry.wait, self.at.sdk.load_balancer
        servers: dict[str, str] = {}
        # One after the other: anti-affinity counts only guests that already have a host.
        for name in MEMBERS:
            server = make("a guest behind the load balancer", partial(self._server, name))
            servers[server] = wait(f"{name} to be ACTIVE", partial(self._fixed_address, server))
        balancer = make("a load balancer", self._balancer)

        def add(what: str, find: Callable[[], Any], create: Callable[..., Any], **values: object) -> Any:
            # A load balancer takes one change at a time.
            wait("the load balancer to be ACTIVE", lambda: octavia.is_active(self.at, balancer.id) or None)
            return make(what, lambda: find() or create(**values))

        front = {"load_balancer_id": balancer.id, "protocol": "TCP", "protocol_port": 80}
        listener = add("a listener", partial(api.find_listener, NAME), api.create_listener, name=NAME, **front)
        back = {"listener_id": listener.id, "protocol": "TCP", "lb_algorithm": "SOURCE_IP_PORT"}
        pool = add("a pool", partial(api.find_pool, NAME), api.create_pool, name=NAME, **back)
        for fixed in servers.values():
            member = {"pool": pool, "address": fixed, "protocol_port": 80, "subnet_id": self.subnet}
            add("a member", partial(api.find_member, fixed, pool), api.create_member, name=fixed, **member)
        check = {"pool_id": pool.id, "type": "TCP", "delay": 3, "timeout": 3, "max_retries": 1, "max_retries_down": 3}
        add("a health monitor", partial(api.find_health_monitor, NAME), api.create_health_monitor, name=NAME, **check)
        address = make("its floating IP", partial(self._floating, balancer.vip_port_id))
        silent = {*servers}

        def both() -> str | None:
            with contextlib.suppress(OSError, NinesError):
                silent.discard(ask(IPv4Address(address)).uuid or "")
            return None if silent else address

        return wait(f"both guests to respond at http://{address}/", both)

    def _balancer(self) -> Any:
        api = self.at.sdk.load_balancer
        return api.find_load_balancer(NAME) or api.create_load_balancer(name=NAME, vip_subnet_id=self.subnet)

    def _server(self, name: str) -> str:
        compute = self.at.sdk.compute
        for found in compute.servers(name=f"^{name}$"):
            if found.status == "SHUTOFF":
                compute.start_server(found)
            if found.status != "ERROR":
                return found.id
            compute.delete_server(found)
        # Soft, so that a guest can be evacuated to the other one's host.
        group = compute.find_server_group(NAME) or compute.create_server_group(name=NAME, policy="soft-anti-affinity")
        return compute.create_server(
            name=name,
            flavor_id=self.flavor,
            image_id=self.image,
            networks=[{"uuid": self.network}],
            security_groups=[{"name": DEMO}],
            scheduler_hints={"group": group.id},
        ).id

    def _fixed_address(self, server: str) -> str | None:
        shown = self.at.sdk.compute.get_server(server)
        if shown.status == "ERROR":
            raise TripError(f"{shown.name} failed to start: {shown.fault}")
        return shown.addresses[DEMO][0]["addr"] if shown.status == "ACTIVE" else None

    def _floating(self, port: str) -> str:
        create = partial(self.at.sdk.network.create_ip, floating_network_id=self.external, description=NAME)
        return address_of(self.at.sdk) or create(port_id=port).floating_ip_address
