"""nova-compute: a guest is created and resized. It has a blank disk and no network, so it needs no image of ours."""

from __future__ import annotations

from typing import Any

from fournines.clients.verify import NAME, Client, Trip
from fournines.clients.verify.client import want
from fournines.clients.verify.nova import delete_servers

_NAME = f"{NAME}-resize"
"""Of the guest and its image. Its flavors have a suffix."""
_MEGABYTES = (64, 96)


class NovaCompute(Trip):
    name = "nova-compute"
    creates_guest = True

    def clean(self, at: Client) -> None:
        compute = at.sdk.compute
        delete_servers(at, _NAME)
        for flavor in compute.flavors(details=False, is_public=None):
            if flavor.name.startswith(_NAME):
                compute.delete_flavor(flavor)
        for image in at.sdk.image.images(name=_NAME, owner=at.project):
            at.sdk.image.delete_image(image)

    def go(self, at: Client) -> str:
        compute = at.sdk.compute
        if not any(each.status == "enabled" for each in compute.services(binary=self.name)):
            return "no guest created: all compute hosts are disabled"
        small, large = (
            compute.create_flavor(name=f"{_NAME}-{size}", ram=size, vcpus=1, disk=1, is_public=False)
            for size in _MEGABYTES
        )
        image = at.sdk.image.create_image(
            _NAME,
            data=bytes(1 << 20),
            disk_format="raw",
            container_format="bare",
            visibility="private",
            allow_duplicates=True,
            # No operating system would answer the power button.
            os_shutdown_timeout="0",
        )
        try:
            server = compute.create_server(name=_NAME, flavor_id=small.id, image_id=image.id, networks="none").id
            before = _wait(at, server, "ACTIVE")
            compute.resize_server(server, large.id)
            _wait(at, server, "VERIFY_RESIZE")
            compute.confirm_server_resize(server)
            after = _wait(at, server, "ACTIVE")
        finally:
            # Also after a failure: a guest in the middle of a resize would block `nines maintain`.
            self.clean(at)
        want(after.flavor.ram == large.ram, f"the resized guest has {after.flavor.ram} MiB, not {large.ram}")
        moved = before.compute_host != after.compute_host
        return f"a guest, resized {f'from {before.compute_host} to' if moved else 'on'} {after.compute_host}"


def _wait(at: Client, server: str, status: str) -> Any:
    def reached() -> bool:
        found = at.sdk.compute.get_server(server)
        fault: dict[str, str] = found.fault or {}
        want(found.status != "ERROR", f"the guest is in ERROR: {fault.get('message')}")
        rolled_back = status == "VERIFY_RESIZE" and found.status == "ACTIVE" and not found.task_state
        want(not rolled_back, "the resize was rolled back: see the logs of nova-compute and nova-ssh")
        return found.status == status and not found.task_state

    at.wait(reached, f"the guest to be {status}")
    return at.sdk.compute.get_server(server)
