"""Regions that share one Keystone and one Horizon."""

from __future__ import annotations

from collections.abc import Iterable

from fournines.design.checks import Check, Code, Design, Finding
from fournines.design.checks._formatting import listed
from fournines.design.predict import identity
from fournines.model.cloud import Cloud
from fournines.services.haproxy.service import internal_clients
from fournines.services.openstack.horizon import plugins

IDENTITY = Code(
    "REGION-IDENTITY",
    "note",
    "all regions depend on the one that runs Keystone",
    "Keystone and Horizon run in one region. Without the identity region, or the link to it, nobody "
    "can log in, and the other regions' APIs stop within 30 seconds, when their cached tokens expire. Instance HA "
    "stops too. Running guests keep their volumes and networks.",
    "Name a standby region in identity.standby, and link the sites redundantly.",
)
STANDBY = Code(
    "REGION-STANDBY",
    "note",
    "Keystone's failover to another region is manual",
    "Two sites cannot tell the loss of one from a cut link. Until `nines promote` has run, the other regions have no "
    "logins, APIs or instance HA. A promotion loses up to a minute of changes to users and projects, ends all tokens, "
    "and changes the login URL.",
    "Keep both regions' files and state folders outside the primary's site, tell customers both URLs, and rehearse "
    "a promotion.",
)
BLOCKED = Code(
    "REGION-BLOCKED",
    "error",
    "a firewall blocks another region",
    "Every host of a dependent region calls Keystone at the identity region's internal VIP, and Horizon calls each "
    "region's internal VIP. With `internal_clients`, only the listed subnets may.",
    "Add the other region's management subnets to services.haproxy.internal_clients.",
)
NO_PANEL = Code(
    "REGION-NO-PANEL",
    "note",
    "Horizon has no panel for a service of this region",
    "Horizon has the plugins of the identity region's services. A service that only another region runs is "
    "available through its API alone.",
    "Run the service in the identity region too.",
)
_LOC = ("identity",)


class Regions(Check):
    name = "regions"
    codes = (IDENTITY, STANDBY, BLOCKED, NO_PANEL)

    def check(self, design: Design) -> Iterable[Finding]:
        cloud = design.cloud
        if text := identity.summary(cloud):
            yield (STANDBY if cloud.keystone_pair else IDENTITY).found((cloud.identity or cloud).region, text, _LOC)
        if cloud.identity:
            yield from _blocked(cloud, cloud.identity)
            yield from _blocked(cloud.identity, cloud)
            if missing := [each.service for each in plugins.used(cloud) if each not in plugins.used(cloud.identity)]:
                text = f"{cloud.identity.name} does not run {listed(missing)}, so its Horizon lacks those panels"
                yield NO_PANEL.found("horizon", text, _LOC)


def _blocked(client: Cloud, server: Cloud) -> Iterable[Finding]:
    if (allowed := internal_clients(server)) is None:
        return
    pair = client.keystone_pair
    callers = client.hosts if client.identity or (pair and server.name in pair.names) else client.having("control")
    if refused := [it.name for it in callers if not any(it.addresses["management"] in cidr for cidr in allowed)]:
        text = f"the internal_clients of {server.name} lack {listed(refused)} of {client.name}"
        yield BLOCKED.found(server.name, text, _LOC)
