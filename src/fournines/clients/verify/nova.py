"""Nova: all daemons up, a keypair, a flavor, and a server that is too large for any host.

That server needs no compute host, yet exercises a conductor, a scheduler and Placement. It must end in cell0 with the
scheduler's "No valid host".
"""

from __future__ import annotations

from typing import Any

from cryptography.hazmat.primitives.asymmetric.ed25519 import Ed25519PrivateKey
from cryptography.hazmat.primitives.serialization import Encoding, PublicFormat

from fournines.clients.verify import NAME, Client, Trip
from fournines.clients.verify.client import all_up, want
from fournines.model.cells import name_in
from fournines.services.pacemaker import managed

_SERVER = f"{NAME}-no-room"
"""Also the name of its image, distinct from the image of Glance's round trip."""
_TOO_MANY_VCPUS = "1000000000"
_CONTROL = ("nova-conductor", "nova-scheduler")
_COMPUTE = "nova-compute"


def delete_servers(at: Client, name: str) -> None:
    """Also those that appear meanwhile, from a request that had timed out."""
    compute, deleted = at.sdk.compute, set[str]()

    def gone() -> bool:
        found = {server.id for server in compute.servers(details=False, name=f"^{name}$")}
        for server in found - deleted:
            compute.delete_server(server)
            deleted.add(server)
        return not found

    at.wait(gone, "a server to be deleted")


class Nova(Trip):
    name = "nova"

    def clean(self, at: Client) -> None:
        compute = at.sdk.compute
        delete_servers(at, _SERVER)
        for flavor in compute.flavors(details=False, is_public=None):
            if flavor.name == NAME:
                compute.delete_flavor(flavor)
        compute.delete_keypair(NAME)
        for image in at.sdk.image.images(name=_SERVER, owner=at.project):
            at.sdk.image.delete_image(image)

    def go(self, at: Client) -> str:
        compute, image = at.sdk.compute, at.sdk.image
        names = {managed.host_name(at.cloud, self.name, host): None for host in at.cloud.services[self.name].hosts}
        wanted = [(binary, name) for name in names for binary in _CONTROL]
        if _COMPUTE in at.cloud.services:
            wanted += [(_COMPUTE, host.name) for host in at.cloud.services[_COMPUTE].hosts]
        wanted += [("nova-conductor", host.name) for host in at.cloud.having("cell")]
        for cell in at.cloud.cells:
            page = at.http.get(at.cloud.url(name_in("nova-novncproxy", cell)))
            want(page.status_code == 200, f"status {page.status_code} from the console proxies of {cell}")
        declared = {*names, *(host.name for host in at.cloud.hosts)}
        up = all_up([each for each in compute.services() if each.host in declared], wanted)
        key = Ed25519PrivateKey.generate().public_key().public_bytes(Encoding.OpenSSH, PublicFormat.OpenSSH)
        compute.create_keypair(name=NAME, public_key=key.decode())
        want(
            compute.get_keypair(NAME).public_key.strip() == key.decode(),
            "the keypair read back differs from the created one",
        )
        flavor = compute.create_flavor(name=NAME, ram=64, vcpus=1, disk=1, is_public=False)
        compute.create_flavor_extra_specs(flavor, {"resources:VCPU": _TOO_MANY_VCPUS})
        created = image.create_image(
            _SERVER, data=b"\0", disk_format="raw", container_format="bare", visibility="private", allow_duplicates=True
        )
        server = compute.create_server(name=_SERVER, flavor_id=flavor.id, image_id=created.id, networks="none")
        at.wait(lambda: compute.get_server(server.id).status == "ERROR", "the scheduler to find no host")
        fault: dict[str, Any] = compute.get_server(server.id).fault or {}
        want(
            "No valid host" in fault.get("message", ""), f"expected No valid host for an oversized server, got {fault}"
        )
        self.clean(at)
        return f"{up}; a keypair, a flavor, an oversized server rejected by the scheduler"
