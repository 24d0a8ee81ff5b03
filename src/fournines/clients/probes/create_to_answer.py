"""Boot a guest and wait for its first response through its own floating IP; then delete both.

Like a user, the probe looks up the demo's flavor, image and network by name, then sends one request for the guest and
one for the floating IP, without retries. It polls for the result once a second. A failed poll does not fail the probe,
since users keep waiting too, but a guest in ERROR fails it at once. The guest's disk is a clone of the image.

The deadline is 90 s. The interval is 80 s rather than 10 s, so that a guest normally responds before the next one
starts: emulated guests that boot concurrently on two cores starve each other and everything else. That cost also makes
the probe optional.
"""

from __future__ import annotations

import asyncio
from collections.abc import Mapping
from typing import Any

from fournines.clients.probes import ApiProbe, ProbeError, Session
from fournines.clients.probes._cleanup import name_of, until
from fournines.clients.probes._guests import guest_status
from fournines.clients.probes._rest import listed, shown
from fournines.model.names import DEMO

_INPUTS = (
    ("nova", "/v2.1/flavors", "flavors", DEMO),
    ("glance", f"/v2/images?name={DEMO}&status=active&sort=created_at:desc", "images", DEMO),
    ("neutron", f"/v2.0/networks?name={DEMO}&fields=id&fields=name", "networks", DEMO),
    ("neutron", f"/v2.0/security-groups?name={DEMO}&fields=id&fields=name", "security_groups", DEMO),
)
"""The resources that a guest needs: (service, path, key of the list, name)."""
_ANSWER_S = 2
"""The timeout of one attempt to reach the guest, which drops packets until it is up."""


class CreateToAnswer(ApiProbe):
    name = "create-to-answer"
    service = "nova"
    column = "create"
    through = ("volume-io", "dhcp", "fip")
    interval_s = 80
    deadline_s = 90
    creates_resources = True
    on_request = True

    async def once(self, session: Session, seq: int) -> str | None:
        flavor, image, network, group = [await _find_id(session, *each) for each in _INPUTS]
        external = await _external_network(session)
        guest = {
            "name": name_of(session, seq),
            "flavorRef": flavor,
            "imageRef": image,
            "networks": [{"uuid": network}],
            "security_groups": [{"name": group}],
        }
        server = await _create(session, "nova", "/v2.1/servers", 202, "server", guest, "id")

        async def now() -> Mapping[str, Any]:
            return await shown(session, "nova", f"/v2.1/servers/{server}", "server")

        async def port() -> str | None:
            found = await listed(session, "neutron", f"/v2.0/ports?device_id={server}&fields=id", "ports")
            return str(found[0]["id"]) if found else None

        floating_ip = {"floating_network_id": external, "port_id": await until(port, "port", "guest", now)}
        floating_ip["description"] = name_of(session, seq)
        address = await _create(
            session, "neutron", "/v2.0/floatingips", 201, "floatingip", floating_ip, "floating_ip_address"
        )

        async def answer() -> bool:
            async with asyncio.timeout(_ANSWER_S):
                return guest_status(await session.visit(address)).uuid == server

        await until(answer, f"response from {address}", "guest", now)
        return None


async def _find_id(session: Session, service: str, path: str, key: str, name: str) -> str:
    """The id of the first resource with this name. Raises ProbeError, also if there is none."""
    for each in await listed(session, service, path, key):
        if each["name"] == name:
            return str(each["id"])
    raise ProbeError("no demo", f"{name} not found in {key}: run nines demo")


async def _external_network(session: Session) -> str:
    """The id of the network that the demo's router has its gateway on."""
    for router in await listed(session, "neutron", f"/v2.0/routers?name={DEMO}", "routers"):
        if gateway := router.get("external_gateway_info"):
            return str(gateway["network_id"])
    raise ProbeError("no demo", f"{DEMO} not found in routers: run nines demo")


async def _create(
    session: Session, service: str, path: str, status: int, key: str, wanted: Mapping[str, Any], field: str
) -> str:
    """POST a resource wrapped in `key`, check the status, and return `field` of the created resource."""
    answer = await session.request("POST", service, path, body={key: wanted}, token=True)
    found = answer.want(status).object(key).get(field)
    if not found:
        raise ProbeError("body", f"a {key} without {field}")
    return str(found)
