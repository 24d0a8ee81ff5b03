"""What public addresses add to the dependencies of the APIs and the name servers."""

from __future__ import annotations

from dataclasses import replace

from fournines.model.cloud import Cloud, Needs
from fournines.model.networks import EXTERNAL
from fournines.model.public_path import crosses_switch
from fournines.services.bind import service as bind


def with_public_path(cloud: Cloud) -> Cloud:
    """The cloud as customers depend on it: an address on that bridge serves them only while the switch forwards."""
    if crosses_switch(cloud) and "haproxy" in cloud.services:
        cloud = _behind_switch(cloud, "haproxy")
    if {"bind", "openvswitch"} <= cloud.services.keys() and bind.network(cloud) == EXTERNAL:
        cloud = _behind_switch(cloud, "bind")
    return cloud


def _behind_switch(cloud: Cloud, name: str) -> Cloud:
    placement = cloud.services[name]
    needs = (*placement.needs, Needs("openvswitch", "local"))
    return replace(cloud, services={**cloud.services, name: replace(placement, needs=needs)})
