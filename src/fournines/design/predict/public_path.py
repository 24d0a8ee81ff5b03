"""What the public VIP adds to the dependencies of the APIs."""

from __future__ import annotations

from dataclasses import replace

from fournines.model.cloud import Cloud, Needs
from fournines.model.networks import EXTERNAL


def crosses_switch(cloud: Cloud) -> bool:
    """Whether the public VIP is on Open vSwitch's external bridge, on the controllers that run Open vSwitch."""
    return any(each.network == EXTERNAL for each in cloud.public_vips) and "openvswitch" in cloud.services


def with_public_path(cloud: Cloud) -> Cloud:
    """The cloud as customers depend on it: such a controller's HAProxy serves them only while its switch forwards."""
    if not crosses_switch(cloud) or "haproxy" not in cloud.services:
        return cloud
    haproxy = cloud.services["haproxy"]
    needs = (*haproxy.needs, Needs("openvswitch", "local"))
    return replace(cloud, services={**cloud.services, "haproxy": replace(haproxy, needs=needs)})
