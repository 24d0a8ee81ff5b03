"""Creates the demo's missing resources and waits until its guest responds."""

from __future__ import annotations

import time
from dataclasses import dataclass
from pathlib import Path
from typing import Any

from fournines.clients.demo import ROLES, balancer, possible
from fournines.clients.demo.ask import answer
from fournines.clients.demo.find import Guest
from fournines.clients.demo.guest import image as guest_image
from fournines.clients.demo.guest.status import GuestStatus
from fournines.clients.demo.retry import ANSWER_S, BOUND, Retry
from fournines.clients.start import external as external_network
from fournines.clients.verify.client import Client, TripError, clients, failures
from fournines.clients.verify.s3 import with_temporary_key
from fournines.errors import NinesError, WaitError
from fournines.events import Event, Observer
from fournines.hosts import timeout_factor
from fournines.model.cloud import Cloud
from fournines.model.names import DEMO
from fournines.state import State

_CIDR = "192.168.172.0/24"
_PORTS = (("icmp", None), ("tcp", 22), ("tcp", 80))
_MEMORY_MB, _DISK_GB = 96, 1
_STAGE = "demo"


@dataclass(frozen=True, slots=True)
class Demo(Guest):
    """The running demo."""

    bucket: str
    status: GuestStatus
    seconds: float
    """From the start of this run to the guest's response."""


def build(cloud: Cloud, state: State, observer: Observer, bound: float = BOUND) -> Demo:
    """Raises NinesError if the cloud cannot run guests, and WaitError on an API error or a timeout."""
    if not possible(cloud):
        raise NinesError(
            f"the cloud {cloud.name} cannot run guests: that needs hosts with the roles {', '.join(ROLES)} "
            "(or an external Ceph), and an external network",
            "use a cloud file that has them, such as clouds/lab.yaml",
            code="DEMO-UNSUPPORTED",
        )
    began = time.monotonic()
    file = guest_image.ensure(observer, cloud)
    observer(Event("start", _STAGE, "a guest with a volume, a network, a router and a floating IP"))
    at = clients(cloud, state.vault(), began + bound * timeout_factor(), ANSWER_S)()
    try:
        demo = _Builder(at, state, Retry(observer, began, at.until)).all(file)
    except failures() as error:
        text = " ".join(str(error).split())[:400]
        remedy = "see nines status and nines logs HOST SERVICE; run it again, or start over with nines demo --delete"
        raise WaitError(f"creating the demo failed: {text}", remedy, code="DEMO-CREATE-FAILED") from error
    observer(Event("done", _STAGE, f"{demo.url} responds", seconds=demo.seconds))
    return demo


@dataclass(frozen=True, slots=True)
class _Builder:
    at: Client
    state: State
    retry: Retry

    def all(self, file: Path) -> Demo:
        sdk, make, wait = self.at.sdk, self.retry.make, self.retry.wait
        image = make("an image", lambda: self._image(file))
        volume = make("a boot volume", lambda: self._volume(image))
        network_id, subnet = make("a network", self._tenant_network)
        group = make("a security group", self._group)
        make("a keypair", self._key)
        flavor = make("a flavor", self._flavor)
        port = make("a port", lambda: self._port(network_id, group))
        # The router comes first. A lease from before it points to the DHCP port's metadata proxy, which it replaces.
        external = make("the external network", lambda: external_network.ensure(self.at, DEMO))
        make("a router", lambda: self._router(external, subnet))
        wait("the volume", lambda: self._volume_ready(volume))
        server = make("a guest", lambda: self._server(flavor, volume, port))
        address, fixed = make("a floating IP", lambda: self._floating(external, port))
        bucket = make("a bucket", self._bucket) if "radosgw" in self.at.cloud.services else ""
        wait("the guest to be ACTIVE", lambda: self._active(server))
        status = wait(f"a response from http://{address}/", lambda: answer(address, server))
        host, seconds = str(sdk.compute.get_server(server).compute_host), time.monotonic() - self.retry.began
        ids = {"image": image, "flavor": flavor, "network": network_id, "subnet": subnet, "external": external}
        front = balancer.Builder(at=self.at, retry=self.retry, **ids).build() if balancer.wanted(self.at.cloud) else ""
        return Demo(address, fixed, server, host, bucket, status, seconds, balancer=front)

    def _image(self, file: Path) -> str:
        sdk, digest = self.at.sdk, file.parent.name
        for image in sdk.image.images(name=DEMO, owner=self.at.project):
            if image.properties.get("nines_recipe") == digest and image.status == "active":
                return image.id
            # Keep an older active image: the existing guest's volume may be a clone of it.
            if image.status != "active":
                sdk.image.delete_image(image)
        return sdk.image.create_image(
            DEMO,
            filename=str(file),
            disk_format="raw",
            container_format="bare",
            visibility="private",
            allow_duplicates=True,
            nines_recipe=digest,
            **guest_image.PROPERTIES,
        ).id

    def _tenant_network(self) -> tuple[str, str]:
        sdk = self.at.sdk
        network = sdk.network.find_network(DEMO, project_id=self.at.project) or sdk.network.create_network(name=DEMO)
        subnet = sdk.network.find_subnet(DEMO, network_id=network.id) or sdk.network.create_subnet(
            name=DEMO, network_id=network.id, ip_version=4, cidr=_CIDR
        )
        return network.id, subnet.id

    def _router(self, external: str, subnet: str) -> None:
        network = self.at.sdk.network
        router = network.find_router(DEMO, project_id=self.at.project) or network.create_router(
            name=DEMO, external_gateway_info={"network_id": external}
        )
        linked = {ip["subnet_id"] for port in network.ports(device_id=router.id) for ip in port.fixed_ips}
        if subnet not in linked:
            network.add_interface_to_router(router, subnet_id=subnet)

    def _group(self) -> str:
        network = self.at.sdk.network
        group = network.find_security_group(DEMO, project_id=self.at.project) or network.create_security_group(
            name=DEMO
        )
        open_now = {(rule["protocol"], rule["port_range_min"]) for rule in group.security_group_rules}
        for protocol, port in _PORTS:
            if (protocol, port) not in open_now:
                network.create_security_group_rule(
                    security_group_id=group.id,
                    direction="ingress",
                    protocol=protocol,
                    port_range_min=port,
                    port_range_max=port,
                )
        return group.id

    def _key(self) -> None:
        """The private key is in the state folder. If either half is missing, a new pair is created."""
        compute, file = self.at.sdk.compute, self.state.folder / DEMO
        if compute.find_keypair(DEMO) and file.exists():
            return
        compute.delete_keypair(DEMO)
        private, public = _key_pair()
        compute.create_keypair(name=DEMO, public_key=public)
        file.touch(0o600)
        file.write_bytes(private)

    def _flavor(self) -> str:
        compute = self.at.sdk.compute
        flavor = compute.find_flavor(DEMO) or compute.create_flavor(name=DEMO, ram=_MEMORY_MB, vcpus=1, disk=_DISK_GB)
        return flavor.id

    def _volume(self, image: str) -> str:
        storage = self.at.sdk.block_storage
        found = next((each for each in storage.volumes(name=DEMO) if each.status not in ("error", "deleting")), None)
        return (found or storage.create_volume(name=DEMO, size=_DISK_GB, image_id=image)).id

    def _volume_ready(self, volume: str) -> bool | None:
        status = self.at.sdk.block_storage.get_volume(volume).status
        if status == "error":
            raise TripError("the volume is in error state: see the cinder-volume log")
        return True if status in ("available", "in-use") else None

    def _port(self, network_id: str, group: str) -> str:
        """If an interrupted attempt left a second port, prefer the guest's: a floating IP on the other is useless."""
        network = self.at.sdk.network
        found = max(
            network.ports(name=DEMO, project_id=self.at.project), key=lambda port: bool(port.device_id), default=None
        )
        return (found or network.create_port(name=DEMO, network_id=network_id, security_groups=[group])).id

    def _floating(self, external: str, port: str) -> tuple[str, str]:
        """(floating IP, fixed IP)."""
        network = self.at.sdk.network
        found = next(iter(network.ips(port_id=port)), None) or network.create_ip(
            floating_network_id=external, port_id=port, description=DEMO
        )
        return found.floating_ip_address, found.fixed_ip_address

    def _bucket(self) -> str:
        with with_temporary_key(self.at, DEMO) as client:
            client.create_bucket(Bucket=DEMO)
        return DEMO

    def _server(self, flavor: str, volume: str, port: str) -> str:
        compute = self.at.sdk.compute
        for found in compute.servers(name=f"^{DEMO}$"):
            if found.status == "SHUTOFF":
                compute.start_server(found)
            if found.status != "ERROR":
                return found.id
            compute.delete_server(found)
            self.retry.wait(
                "the failed guest to be deleted", lambda: True if not list(compute.servers(name=f"^{DEMO}$")) else None
            )
        disk: dict[str, Any] = {"boot_index": 0, "uuid": volume, "source_type": "volume", "destination_type": "volume"}
        return compute.create_server(
            name=DEMO, flavor_id=flavor, key_name=DEMO, block_device_mapping=[disk], networks=[{"port": port}]
        ).id

    def _active(self, server: str) -> bool | None:
        shown = self.at.sdk.compute.get_server(server)
        if shown.status == "ERROR":
            fault: dict[str, str] = shown.fault or {}
            raise TripError(f"the guest failed to start: {fault.get('message', 'no fault message')}")
        return True if shown.status == "ACTIVE" else None


def _key_pair() -> tuple[bytes, str]:
    """(private key, public key) in OpenSSH format."""
    from cryptography.hazmat.primitives.asymmetric.ed25519 import Ed25519PrivateKey
    from cryptography.hazmat.primitives.serialization import Encoding, NoEncryption, PrivateFormat, PublicFormat

    key = Ed25519PrivateKey.generate()
    private = key.private_bytes(Encoding.PEM, PrivateFormat.OpenSSH, NoEncryption())
    return private, key.public_key().public_bytes(Encoding.OpenSSH, PublicFormat.OpenSSH).decode()
