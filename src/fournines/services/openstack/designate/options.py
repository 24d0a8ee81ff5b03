"""Designate's keys in the cloud file."""

from __future__ import annotations

import re
from ipaddress import IPv4Network

from pydantic import PositiveInt, field_validator

from fournines.model.cloud import Cloud
from fournines.services.openstack.common.base import LightApiOptions

NAME = "designate"
_LABEL = "[a-z0-9]([a-z0-9-]{0,61}[a-z0-9])?"
_HOST_NAME = rf"(?=.{{,253}}$)({_LABEL}\.)+(?![0-9]+$){_LABEL}"


class DesignateOptions(LightApiOptions):
    name_servers: tuple[str, ...] = ()
    """The NS records of every zone. These names must resolve to the controllers' addresses on `services.bind.network`.
    Default: the controllers' names, under `fournines.internal` if they have no domain."""
    hostmaster: str = "hostmaster@fournines.internal"
    """The e-mail address in the SOA record of the reverse zones."""
    transfer_from: tuple[IPv4Network, ...] = ()
    """Subnets from whose port 53 secondary zones may be transferred. By default Designate reaches only the cloud."""
    workers: PositiveInt | None = None
    """Processes of each of designate-central, designate-worker and designate-mdns. Default: 1; in a lab, one process
    for all three."""

    @field_validator("name_servers")
    @classmethod
    def _host_names(cls, given: tuple[str, ...]) -> tuple[str, ...]:
        names = tuple(name.lower().removesuffix(".") for name in given)
        for name in names:
            if not re.fullmatch(_HOST_NAME, name):
                raise ValueError(f"{name[:80]!r} is not a fully qualified host name; write one like ns1.example.net")
            if names.count(name) > 1:
                raise ValueError(f"{name} is listed twice; remove one")
        return names

    @field_validator("hostmaster")
    @classmethod
    def _mailbox(cls, address: str) -> str:
        if len(address) > 253 or not re.fullmatch(f"{_LABEL}@{_HOST_NAME}", address.lower()):
            raise ValueError("write an address like hostmaster@example.net, with only letters, digits and - before @")
        return address.lower()


def options_of(cloud: Cloud) -> DesignateOptions:
    return DesignateOptions.model_validate(cloud.services[NAME].options)
