"""Deletes the demo's resources in dependency order."""

from __future__ import annotations

import re
import time
from collections.abc import Callable
from typing import Any

from fournines.clients.demo import balancer
from fournines.clients.demo.retry import ANSWER_S, BOUND
from fournines.clients.verify.client import Client, clients, failures
from fournines.clients.verify.s3 import remove_bucket, with_temporary_key
from fournines.errors import WaitError
from fournines.events import Event, Observer
from fournines.model.cloud import Cloud
from fournines.model.names import DEMO, EXTERNAL, PROBE_PREFIX, WATCH_PREFIX
from fournines.state import State

_STAGE = "demo"
_NAMES = f"^({DEMO}$|{balancer.NAME}(-[12])?$|({PROBE_PREFIX}|{WATCH_PREFIX})-)"
"""Matches guest and volume names and floating IP descriptions. It includes those of probes, since a killed prober
leaves them on the demo's network and guest."""


def remove(cloud: Cloud, state: State, observer: Observer, bound: float = BOUND) -> None:
    """Idempotent. Raises WaitError naming the resource that could not be deleted."""
    began = time.monotonic()
    observer(Event("start", _STAGE, "deleting its resources"))
    at = clients(cloud, state.vault(), began + bound, ANSWER_S)()
    steps: tuple[Callable[[Client], None], ...] = (balancer.remove, _guests, _volumes, _networks, _images, _bucket)
    try:
        for step in steps:
            step(at)
    except failures() as error:
        text = " ".join(str(error).split())[:400]
        raise WaitError(
            f"deleting the demo failed: {text}", "nines status; then run it again", code="DEMO-DELETE-FAILED"
        ) from error
    (state.folder / DEMO).unlink(missing_ok=True)
    observer(Event("done", _STAGE, "deleted", seconds=time.monotonic() - began))


def _guests(at: Client) -> None:
    compute = at.sdk.compute

    def left() -> list[Any]:
        # Filter here, because Nova escapes `|` in a name filter.
        return [server for server in compute.servers(details=False) if re.search(_NAMES, server.name)]

    for server in left():
        compute.delete_server(server)
    at.wait(lambda: not left(), "the guest to be deleted")
    for flavor in compute.flavors():
        if flavor.name == DEMO:
            compute.delete_flavor(flavor)
    compute.delete_keypair(DEMO)


def _volumes(at: Client) -> None:
    storage = at.sdk.block_storage

    def gone() -> bool:
        left = [volume for volume in storage.volumes() if re.search(_NAMES, volume.name or "")]
        for volume in left:
            # A volume in a transitional state is retried on a later poll.
            if volume.status == "available" or volume.status.startswith("error"):
                storage.delete_volume(volume)
        return not left

    at.wait(gone, "the volumes to be deleted")


def _networks(at: Client) -> None:
    network = at.sdk.network
    for address in network.ips(project_id=at.project):
        if re.search(_NAMES, address.description or ""):
            network.delete_ip(address)
    for port in network.ports(name=DEMO, project_id=at.project):
        network.delete_port(port)
    # An interrupted attempt may have left a second router with this name.
    for router in network.routers(name=DEMO, project_id=at.project):
        for port in network.ports(device_id=router.id):
            # VRRP and gateway ports are deleted with the router.
            if port.device_owner in ("network:router_interface", "network:ha_router_replicated_interface"):
                network.remove_interface_from_router(router, port_id=port.id)
        network.delete_router(router)
    for tenant in network.networks(name=DEMO, project_id=at.project):
        network.delete_network(tenant)
    for group in network.security_groups(name=DEMO, project_id=at.project):
        network.delete_security_group(group)
    for external in network.networks(name=EXTERNAL, project_id=at.project):
        # An external network that the operator created has a different description, or none.
        if external.description == DEMO and not _used(network, external.id):
            network.delete_network(external)


def _used(network: Any, external: str) -> bool:
    """Whether another router, floating IP or guest uses the external network."""
    return any(
        port.device_owner not in ("network:dhcp", "network:distributed") for port in network.ports(network_id=external)
    )


def _images(at: Client) -> None:
    for image in at.sdk.image.images(name=DEMO, owner=at.project):
        at.sdk.image.delete_image(image)


def _bucket(at: Client) -> None:
    if "radosgw" in at.cloud.services:
        with with_temporary_key(at, DEMO) as client:
            remove_bucket(client, DEMO)
