"""The keys of `services.rabbitmq`."""

from __future__ import annotations

import re
from typing import Annotated

from pydantic import AfterValidator, PositiveInt

from fournines.model.spec import fields
from fournines.services.external import Server
from fournines.services.failover.options import DiskOptions


def _vhost(name: str) -> str:
    # oslo.messaging puts the name into a URL without quoting it.
    if not re.fullmatch(r"[A-Za-z0-9_./-]{1,255}", name):
        raise ValueError("must consist of letters, digits, dots, slashes, hyphens and underscores")
    return name


class RabbitmqOptions(DiskOptions):
    memory_megabytes: PositiveInt | None = None
    """The memory high watermark: above it on any broker, all brokers block publishers. Default: an eighth of the
    controllers' memory, 1024 to 8192; 512 in a lab."""
    disk_free_megabytes: PositiveInt | None = None
    """The free disk space limit: below it on any broker, all brokers block publishers. Default: `memory_megabytes`;
    200 in a lab."""
    address: Server | None = None
    """For the strategy active-backup: a free address of the management network, which moves with the broker."""
    schedulers: PositiveInt | None = None
    """Erlang schedulers: about one per core that the broker may use. Default: half the cores, up to 16; 1 in a lab."""
    stream_fanout: bool | None = None
    """Deliver fanouts through one stream for each topic, instead of a quorum queue for each consumer. For large
    clouds; applies to all cells. To turn it off again, set it to false."""
    addresses: Annotated[tuple[Server, ...], AfterValidator(fields.unique)] = ()
    """For the strategy external: the addresses or names of the cluster's brokers."""
    port: fields.Port | None = None
    """For the strategy external: the brokers' port. Default: 5671 with `ca_file`, else 5672."""
    user: fields.User | None = None
    """For the strategy external: the account that all services use."""
    password_file: fields.Path | None = None
    """For the strategy external: a file on this machine with that account's password."""
    vhost: Annotated[str, AfterValidator(_vhost)] = "/"
    """For the strategy external: an existing virtual host, which no other cloud uses."""
    ca_file: fields.Path | None = None
    """For the strategy external: a PEM file on this machine with the brokers' CA. Required, unless the cloud
    file declines TLS by accepting `PASSWORD-IN-CLEAR`."""
