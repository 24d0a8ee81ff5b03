"""The input of every check."""

from __future__ import annotations

from collections.abc import Mapping
from dataclasses import dataclass
from functools import cached_property

from fournines.design.predict.analysis import Analysis, analyse
from fournines.model.cloud import Cloud, Host
from fournines.model.timers import Timers
from fournines.services import Service, catalogue, services_in


@dataclass(frozen=True)
class Design:
    """A resolved cloud, with derived data that is computed lazily and cached."""

    cloud: Cloud

    @property
    def timers(self) -> Timers:
        return self.cloud.timers

    @cached_property
    def services(self) -> Mapping[str, Service]:
        """The cloud's services, and the definitions of the others."""
        return {**catalogue(), **services_in(self.cloud)}

    @cached_property
    def analyses(self) -> Mapping[str, Analysis]:
        """User-visible service -> the analysis of its fault tree."""
        return {each.visible.name: each for each in analyse(self.cloud)}

    def hosts_of(self, service: str) -> tuple[Host, ...]:
        """The hosts that run the service; empty if the cloud does not have it."""
        placement = self.cloud.services.get(service)
        return placement.hosts if placement else ()
