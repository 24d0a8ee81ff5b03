"""The path of customers' requests to the public VIP."""

from __future__ import annotations

from fournines.model.cloud import Cloud
from fournines.model.networks import EXTERNAL


def crosses_switch(cloud: Cloud) -> bool:
    """Whether the public VIP is on Open vSwitch's external bridge, on the controllers that run Open vSwitch."""
    return any(each.network == EXTERNAL for each in cloud.public_vips) and "openvswitch" in cloud.services
