"""What a customer does with a cloud: log in to guests, resolve names, use restricted credentials."""

from __future__ import annotations

import socket
import struct
import subprocess
import threading
from contextlib import closing, contextmanager, suppress
from dataclasses import dataclass
from pathlib import Path
from typing import Any

from keystoneauth1.identity import V3ApplicationCredential
from keystoneauth1.session import Session
from openstack.config import OpenStackConfig
from openstack.connection import Connection
from running_lab import RunningLab, wait_until

from fournines.clients.demo.guest import image as guest_image
from fournines.events import silent
from fournines.model.names import DEMO, EXTERNAL

IMAGE = "everyday"
ANSWER = "198.51.100.7"
"""What the test's resolver answers to every query for an IPv4 address."""
ALLOWED_AND_NOT = {
    "identity": ("/auth/projects", "/auth/domains"),
    "image": ("/v2/images", "/v2/schemas/image"),
    "compute": ("/flavors", "/servers"),
    "network": ("/v2.0/networks", "/v2.0/ports"),
    "block-storage": ("/types", "/volumes"),
    "placement": ("/resource_providers", "/resource_classes"),
    "key-manager": ("/v1/secrets", "/v1/containers"),
    "orchestration": ("/stacks", "/software_configs"),
}
"""Service type -> two paths below its endpoint that the administrator may read."""


def connect(clouds_yaml: Path, name: str) -> Any:
    return Connection(config=OpenStackConfig(config_files=[str(clouds_yaml)], load_envvars=False).get_one(cloud=name))


def ssh(address: str, key: Path, command: str, port: int = 22, user: str = guest_image.SSH_USER) -> str:
    """The output of a command in a guest, waiting until the guest accepts the key."""
    options = ("BatchMode=yes", "StrictHostKeyChecking=no", "UserKnownHostsFile=/dev/null", "ConnectTimeout=30")
    argv = ["ssh", "-q", "-F", "/dev/null", *(f"-o{each}" for each in options), "-i", str(key), "-p", str(port)]
    done = []

    def logged_in() -> bool:
        target = f"{user}@{address}"
        done.append(subprocess.run([*argv, target, command], capture_output=True, text=True, timeout=180, check=False))
        return done[-1].returncode != 255

    wait_until(logged_in, f"a login to {address}:{port}", 300)
    return done[-1].stdout + done[-1].stderr


@contextmanager
def upstream_resolver(lab: RunningLab):
    """A DNS server on the external network's gateway, which the network hosts use meanwhile."""
    address, hosts = str(lab.cloud.networks[EXTERNAL].gateway), [host.name for host in lab.cloud.having("network")]
    with socket.socket(socket.AF_INET, socket.SOCK_DGRAM) as server:
        server.bind((address, 53))
        server.settimeout(0.2)
        stop = threading.Event()

        def serve() -> None:
            while not stop.is_set():
                with suppress(TimeoutError):
                    query, client = server.recvfrom(512)
                    question = query[12 : query.index(b"\0", 12) + 5]
                    known = question.endswith(b"\x07example\0\0\x01\0\x01")
                    record = b"\xc0\x0c" + struct.pack("!HHIH", 1, 1, 0, 4) + socket.inet_aton(ANSWER)
                    header = query[:2] + struct.pack("!5H", 0x8180, 1, known, 0, 0)
                    server.sendto(header + question + record * known, client)

        thread = threading.Thread(target=serve)
        thread.start()
        before = {host: lab.on(host, "sh", "-c", "cat /etc/resolv.conf || true") for host in hosts}
        try:
            for host in hosts:
                lab.on(host, "tee", "/etc/resolv.conf", stdin=f"nameserver {address}\n")
            yield
        finally:
            stop.set()
            thread.join()
            for host, text in before.items():
                lab.on(host, "tee", "/etc/resolv.conf", stdin=text)


def assert_the_demo_guest_resolves_names(lab: RunningLab) -> None:
    demo, key = lab.json("demo", timeout=1800), lab.state.folder / DEMO
    assert demo["fixed"] in ssh(demo["address"], key, f"nslookup -type=a {DEMO}.openstack.internal")
    assert demo["status"]["hostname"] == f"{DEMO}.openstack.internal", "the name that its metadata gave it"
    with upstream_resolver(lab):
        # dnsmasq takes a moment to notice the hosts' new resolver.
        wait_until(lambda: ANSWER in ssh(demo["address"], key, "nslookup -type=a www.example"), "an answer")


def assert_access_rules_are_enforced(lab: RunningLab) -> None:
    """A credential with one rule for each API may make exactly those requests."""
    sdk, cloud = connect(lab.state.clouds_yaml, lab.cloud.name), lab.cloud
    listed = {each["type"] for each in sdk.service_catalog}
    assert listed >= ALLOWED_AND_NOT.keys() - {"orchestration"}
    urls = {
        kind: [sdk.session.get_endpoint(service_type=kind).rstrip("/") + path for path in paths]
        for kind, paths in ALLOWED_AND_NOT.items()
        if kind in listed
    }
    rules = [{"service": kind, "method": "GET", "path": "/" + url.split("/", 3)[3]} for kind, (url, _) in urls.items()]
    credential = sdk.identity.create_application_credential(sdk.current_user_id, "access-rules", access_rules=rules)
    try:
        login = V3ApplicationCredential(
            cloud.url("keystone"),
            application_credential_id=credential.id,
            application_credential_secret=credential.secret,
        )
        session = Session(auth=login, verify=str(lab.state.vault().ca_file), timeout=60)
        statuses = {
            kind: [session.get(url, raise_exc=False).status_code for url in both] for kind, both in urls.items()
        }
        assert statuses == {kind: [200, 401] for kind in urls}, statuses
    finally:
        sdk.identity.delete_application_credential(sdk.current_user_id, credential)
        sdk.close()


@dataclass(frozen=True)
class Customer:
    """A project without administrator's rights, with a key pair, and SSH open."""

    lab: RunningLab
    name: str
    sdk: Any
    key: Path

    def boot(self, name: str, **arguments: Any) -> Any:
        """An active guest; by default from `IMAGE`, on the project's network."""
        if "block_device_mapping" not in arguments:
            arguments.setdefault("image_id", self.sdk.image.find_image(IMAGE).id)
        arguments.setdefault("networks", [{"uuid": self.sdk.network.find_network(self.name).id}])
        arguments.setdefault("flavor_id", self.sdk.compute.find_flavor("m1.tiny").id)
        return self.wait(self.sdk.compute.create_server(name=name, key_name="key", **arguments))

    def wait(self, server: Any, status: str = "ACTIVE") -> Any:
        def reached() -> bool:
            found = self.sdk.compute.get_server(server.id)
            assert found.status != "ERROR", found.fault
            return found.status == status and not found.task_state

        wait_until(reached, f"{server.id} to be {status}", 300)
        return self.sdk.compute.get_server(server.id)

    def floating_ip(self, server: Any = None) -> Any:
        network = self.sdk.network
        port = {"port_id": next(network.ports(device_id=server.id)).id} if server else {}
        return network.create_ip(floating_network_id=network.find_network(EXTERNAL).id, **port)

    def delete_guests(self) -> None:
        for address in self.sdk.network.ips():
            self.sdk.network.delete_ip(address)
        for server in self.sdk.compute.servers():
            self.sdk.compute.delete_server(server)
        wait_until(lambda: not list(self.sdk.compute.servers()), "the guests to be deleted")

    def close(self) -> None:
        self.delete_guests()
        self.sdk.close()


def qcow2_guest(folder: Path) -> Path:
    file = folder / f"{IMAGE}.qcow2"
    subprocess.run(["qemu-img", "convert", "-O", "qcow2", guest_image.ensure(silent), file], check=True)
    return file


def new_customer(lab: RunningLab, name: str, folder: Path) -> Customer:
    """Made as the manual describes: `nines image add`, then `nines project add`."""
    image = lab.json("image", "add", str(qcow2_guest(folder)), timeout=900)
    admin = connect(lab.state.clouds_yaml, lab.cloud.name)
    admin.image.update_image(image["id"], **guest_image.PROPERTIES)
    admin.close()
    sdk, key = connect(Path(lab.json("project", "add", name)["clouds_yaml"]), name), folder / "key"
    subprocess.run(["ssh-keygen", "-q", "-t", "ed25519", "-N", "", "-f", key], check=True)
    sdk.compute.delete_keypair("key")
    sdk.compute.create_keypair(name="key", public_key=key.with_suffix(".pub").read_text())
    group = sdk.network.find_security_group("default")
    if not any(rule["port_range_min"] == 22 for rule in group.security_group_rules):
        sdk.network.create_security_group_rule(
            security_group_id=group.id, direction="ingress", protocol="tcp", port_range_min=22, port_range_max=22
        )
    customer = Customer(lab, name, sdk, key)
    customer.delete_guests()
    return customer


def empty_project(sdk: Any) -> None:
    """Delete its guests, volumes, images and networks, with the user's key pairs."""
    network, own = sdk.network, {"project_id": sdk.current_project_id}
    for address in network.ips(**own):
        network.delete_ip(address)
    for server in sdk.compute.servers():
        sdk.delete_server(server.id, wait=True, timeout=300)
    for volume in sdk.block_storage.volumes():
        wait_until(lambda id_=volume.id: not sdk.block_storage.get_volume(id_).attachments, "a detachment", interval=2)
        sdk.delete_volume(volume.id, timeout=300)
    for image in sdk.image.images(owner=sdk.current_project_id):
        sdk.image.delete_image(image.id)
    for key in sdk.compute.keypairs():
        sdk.compute.delete_keypair(key)
    for router in network.routers(**own):
        for port in sdk.list_router_interfaces(router, "internal"):
            network.remove_interface_from_router(router, port_id=port.id)
        network.delete_router(router)
    for port in network.ports(**own):
        if not port.device_owner:
            network.delete_port(port)
    for each in network.networks(**own):
        network.delete_network(each)
    for group in network.security_groups(**own):
        if group.name != "default":
            network.delete_security_group(group)


@contextmanager
def temporary_project(lab: RunningLab, name: str):
    """A member's client and `clouds.yaml`. The project is emptied afterwards."""
    clouds_yaml = Path(lab.json("project", "add", name)["clouds_yaml"])
    with closing(connect(clouds_yaml, name)) as sdk:
        try:
            yield sdk, clouds_yaml
        finally:
            empty_project(sdk)
