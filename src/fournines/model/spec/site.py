"""The `site` section of a cloud file."""

from __future__ import annotations

from typing import Annotated

from pydantic import AfterValidator

from fournines.model.spec.base import Model
from fournines.model.spec.fields import (
    DnsDomain,
    Machine,
    unique,
)


class Site(Model):
    """Site infrastructure that the hosts use."""

    ntp: Annotated[tuple[Machine, ...], AfterValidator(unique)] = ()
    """NTP servers, by name or address, for chrony or systemd-timesyncd on each host. If empty, each host keeps its own
    configuration. Ignored on containers."""
    domain: DnsDomain | None = None
    """DNS domain of the hosts, such as dc1.example.net."""
